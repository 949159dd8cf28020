//! Body compression. The stored format is one byte for the compression method, followed by the data.

use std::cell::RefCell;
use std::io;

use bytes::Bytes;
use zstd::bulk::{Compressor, Decompressor};

const PLAIN: u8 = 0;
const ZSTD: u8 = 1;

/// The zstd compression level. It is low enough to keep up with any ingest rate. Events in a batch are so similar
/// that even this level removes most of the redundancy.
const LEVEL: i32 = 1;

/// A level that stores the bytes between repetitions as they are. For a typical journal entry, building their Huffman
/// table is a large part of the work.
const FAST_LEVEL: i32 = -1;

/// Bodies shorter than this are stored uncompressed.
const PACKED_MIN: usize = 128;

thread_local! {
    // The contexts are reused, because creating a zstd context takes longer than processing a small batch of
    // events.
    static COMPRESSOR: RefCell<Compressor<'static>> = RefCell::default();
    static DECOMPRESSOR: RefCell<Decompressor<'static>> = RefCell::default();
}

fn compress(body: &[u8], level: i32) -> io::Result<Vec<u8>> {
    COMPRESSOR.with_borrow_mut(|compressor| {
        compressor.set_compression_level(level)?;
        compressor.compress(body)
    })
}

/// Compresses `body` if that makes it shorter.
pub(crate) fn pack(body: &[u8]) -> Vec<u8> {
    pack_at(body, LEVEL)
}

/// Like [`pack`], but trades space for CPU time. This suits data that is soon deleted and crosses no network.
pub(crate) fn pack_quickly(body: &[u8]) -> Vec<u8> {
    pack_at(body, FAST_LEVEL)
}

fn pack_at(body: &[u8], level: i32) -> Vec<u8> {
    if body.len() >= PACKED_MIN
        && let Ok(packed) = compress(body, level)
        && packed.len() < body.len()
    {
        return [&[ZSTD], packed.as_slice()].concat();
    }
    [&[PLAIN], body].concat()
}

/// Reverses [`pack`]. Fails if the body is longer than `max_bytes`.
pub(crate) fn unpack(packed: &[u8], max_bytes: usize) -> Result<Bytes, String> {
    match packed.split_first() {
        Some((&PLAIN, body)) if body.len() <= max_bytes => Ok(Bytes::copy_from_slice(body)),
        Some((&PLAIN, body)) => Err(format!("body is {} bytes (maximum {max_bytes})", body.len())),
        Some((&ZSTD, body)) => {
            // Allocate the size that the frame declares. Otherwise, every small body would allocate the maximum.
            let declared = zstd::zstd_safe::get_frame_content_size(body).ok().flatten();
            let capacity = declared.and_then(|declared| usize::try_from(declared).ok()).unwrap_or(max_bytes);
            if capacity > max_bytes {
                return Err(format!("body is {capacity} bytes (maximum {max_bytes})"));
            }
            DECOMPRESSOR
                .with_borrow_mut(|decompressor| decompressor.decompress(body, capacity))
                .map(Bytes::from)
                .map_err(|error| format!("cannot decompress body: {error}"))
        }
        Some((other, _)) => Err(format!("unknown compression method ({other})")),
        None => Err("body is empty".to_owned()),
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn pack_round_trip() {
        for body in [vec![], vec![1], b"the same again; ".repeat(100), (0..=255).collect(), vec![7; 1 << 20]]
        {
            for packed in [pack(&body), pack_quickly(&body)] {
                assert!(packed.len() <= body.len() + 1);
                assert_eq!(unpack(&packed, 1 << 20).unwrap(), body);
            }
        }
        assert!(pack(&b"the same again; ".repeat(100)).len() < 100);
    }

    #[test]
    fn invalid_or_oversized_bodies_are_rejected() {
        for invalid in [&b""[..], b"\x01not packed", b"\x02later", b"\x00too long a body"] {
            assert!(unpack(invalid, 10).is_err(), "{invalid:?}");
        }
        assert!(unpack(&pack(&vec![7; 1000]), 999).is_err());
        let small = pack(&vec![7; 1000]);
        assert_eq!(
            unpack(&small, usize::MAX >> 1).map(|body| body.len()),
            Ok(1000),
            "a huge size limit should not cause a huge allocation"
        );
    }
}
