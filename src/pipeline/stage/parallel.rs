//! Parses items on helper threads while the current thread applies them. This speeds up startup, which is dominated
//! by JSON parsing.

use std::sync::mpsc;
use std::thread;

/// Below this input size, threads cost more than they save.
const BYTES_MIN: usize = 128 << 10;
const HELPERS: usize = 2;

/// Parses `items` and applies them in order, stopping at the first error. `bytes` is their total size.
pub(super) fn parse_and_apply<T: Sync, P: Send, E>(
    (items, bytes): (&[T], usize),
    parse: impl Fn(&T) -> P + Sync,
    mut apply: impl FnMut(&T, P) -> Result<(), E>,
) -> Result<(), E> {
    if bytes < BYTES_MIN {
        return items.iter().try_for_each(|item| apply(item, parse(item)));
    }
    thread::scope(|scope| {
        let helpers: [_; HELPERS] = std::array::from_fn(|first| {
            let (sender, parsed) = mpsc::channel();
            let mut share = items.iter().skip(first).step_by(HELPERS).map(&parse);
            // If the thread cannot be spawned, its share is parsed on the current thread below.
            let _ = thread::Builder::new()
                .spawn_scoped(scope, move || share.all(|item| sender.send(item).is_ok()));
            parsed
        });
        let mut round_robin = items.iter().zip(helpers.iter().cycle());
        round_robin.try_for_each(|(item, parsed)| apply(item, parsed.recv().unwrap_or_else(|_| parse(item))))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_are_applied_in_order_until_first_error() {
        for bytes in [0, BYTES_MIN] {
            let mut applied = Vec::new();
            let apply = |item: &u32, parsed| {
                applied.push(parsed);
                if *item == 5 { Err(*item) } else { Ok(()) }
            };
            let result = parse_and_apply((&[1, 2, 3, 4, 5, 6, 7], bytes), |item| item * 10, apply);
            assert_eq!((result, applied), (Err(5), vec![10, 20, 30, 40, 50]));
        }
    }
}
