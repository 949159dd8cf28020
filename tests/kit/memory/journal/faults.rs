//! Faults that can be injected into the store. A fault plan chooses them one operation at a time, which makes runs
//! reproducible.

use std::time::Duration;

use bytes::Bytes;
use pd_base::time::Timestamp;
use pd_store::journal::{Entry, JournalName, Seq};
use uuid::Uuid;

pub type ProcessId = u32;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum OpKind {
    Append,
    Read,
    /// A call to `extent` or `journals`.
    Extent,
    Truncate,
    Close,
    DropClosed,
    /// A call to `put_snapshot_part`, `seal_snapshot` or `drop_snapshots`.
    WriteSnapshot,
    /// A call to `snapshots` or `snapshot_part`.
    ReadSnapshot,
}

impl OpKind {
    pub fn writes(self) -> bool {
        !matches!(self, Self::Read | Self::Extent | Self::ReadSnapshot)
    }
}

/// An operation that is about to start.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Op {
    pub process: ProcessId,
    pub kind: OpKind,
    /// The journal, or `None` for the `journals` operation.
    pub journal: Option<JournalName>,
    /// The slot, or 0 if the operation has none.
    pub at: Seq,
}

/// The fault to inject into one operation.
///
/// Not every fault applies to every operation. A read never has an unknown outcome, so a fault such as a lost reply
/// makes it fail as "not done" instead. Any other fault that does not apply has no effect. An example is
/// [`Fault::Gap`] on an append.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Fault {
    None,
    /// The caller gets an unknown outcome after the delay `reported`. The write takes effect after the delay
    /// `applied`, which may be shorter or longer.
    Late {
        reported: Duration,
        applied: Duration,
    },
    /// The write takes effect, but the caller gets an unknown outcome.
    LostReply,
    /// The write takes effect, and is applied again after this delay, as if the network had duplicated it.
    Duplicated(Duration),
    /// Another writer appends this entry to the slot first, unless the slot is already taken.
    Taken(Box<Entry>),
    /// The operation fails, with an error reporting that it had no effect.
    Unavailable,
    NoSpace,
    /// The process is suspended for this long before the operation runs.
    Stall(Duration),
    /// A read returns at most this many entries, even if there are more.
    Gap(usize),
}

pub trait FaultPlan: Send + 'static {
    /// Returns the fault to inject into an operation. Called once for each operation, in the order in which the
    /// operations start.
    fn next(&mut self, op: &Op) -> Fault;
}

impl<F: FnMut(&Op) -> Fault + Send + 'static> FaultPlan for F {
    fn next(&mut self, op: &Op) -> Fault {
        self(op)
    }
}

/// A fault plan for a store that never fails.
#[derive(Debug, Default)]
pub struct NoFaults;

impl FaultPlan for NoFaults {
    fn next(&mut self, _: &Op) -> Fault {
        Fault::None
    }
}

/// Pseudorandom faults, which are reproducible given the same seed and operations.
#[derive(Clone, Debug)]
pub struct SeededFaults {
    state: u64,
    /// Number of faults per thousand operations.
    permille: u64,
    /// Longest duration of a fault.
    longest: Duration,
    /// The format and body of the entries that a competing writer appends, or `None` if there is no competing
    /// writer.
    foreign: Option<(u16, Bytes)>,
}

impl SeededFaults {
    /// Creates a plan with every kind of fault except [`Fault::Taken`].
    pub fn new(seed: u64, permille: u16, longest: Duration) -> Self {
        Self { state: seed, permille: u64::from(permille), longest, foreign: None }
    }

    /// Adds a competing writer that sometimes takes a slot first, with an entry of this format and body. The
    /// writer's ID is the nil UUID.
    #[must_use]
    pub fn with_foreign(mut self, format: u16, body: Bytes) -> Self {
        self.foreign = Some((format, body));
        self
    }

    /// Returns the next pseudorandom number, using SplitMix64.
    fn draw(&mut self) -> u64 {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.state ^ (self.state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    fn random_duration(&mut self) -> Duration {
        let longest = u64::try_from(self.longest.as_micros()).unwrap_or(u64::MAX - 1);
        Duration::from_micros(self.draw() % (longest + 1))
    }

    fn taken(&mut self) -> Fault {
        let Some((format, body)) = self.foreign.clone() else { return Fault::LostReply };
        let id = Uuid::from_u64_pair(self.draw(), self.draw());
        let entry = Entry { id, writer: Uuid::nil(), at: Timestamp::EPOCH, format, body };
        Fault::Taken(Box::new(entry))
    }
}

impl FaultPlan for SeededFaults {
    fn next(&mut self, op: &Op) -> Fault {
        if self.draw() % 1000 >= self.permille {
            return Fault::None;
        }
        match (op.kind, self.draw() % 7) {
            (OpKind::Append, 0) => self.taken(),
            (OpKind::Read, 0..3) => Fault::Gap(usize::try_from(self.draw() % 3).unwrap_or(0)),
            (_, 0 | 1) => Fault::LostReply,
            (_, 2) => Fault::Late { reported: self.random_duration(), applied: self.random_duration() },
            (_, 3) => Fault::Duplicated(self.random_duration()),
            (_, 4) => Fault::Unavailable,
            (kind, 5) if kind.writes() => Fault::NoSpace,
            _ => Fault::Stall(self.random_duration()),
        }
    }
}
