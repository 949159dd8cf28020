//! Packs bodies: one byte for the method, then the packed bytes.

use std::cell::RefCell;
use std::io;

use bytes::Bytes;
use zstd::bulk::{Compressor, Decompressor};

const PLAIN: u8 = 0;
const ZSTD: u8 = 1;

/// A level that keeps up with any intake. The events of one batch are so alike that even this one finds most of it.
const LEVEL: i32 = 1;

/// Shorter bodies are stored as they are.
const PACKED_MIN: usize = 128;

thread_local! {
    // Setting one up takes longer than a batch of a few events does.
    static COMPRESSOR: RefCell<Compressor<'static>> = RefCell::default();
    static DECOMPRESSOR: RefCell<Decompressor<'static>> = RefCell::default();
}

fn compress(body: &[u8]) -> io::Result<Vec<u8>> {
    COMPRESSOR.with_borrow_mut(|compressor| {
        compressor.set_compression_level(LEVEL)?;
        compressor.compress(body)
    })
}

/// Compresses `body` if that makes it shorter.
pub(crate) fn pack(body: &[u8]) -> Vec<u8> {
    if body.len() >= PACKED_MIN
        && let Ok(packed) = compress(body)
        && packed.len() < body.len()
    {
        return [&[ZSTD], packed.as_slice()].concat();
    }
    [&[PLAIN], body].concat()
}

/// Reverses [`pack`]. Fails if the body has more than `most` bytes.
pub(crate) fn unpack(packed: &[u8], most: usize) -> Result<Bytes, String> {
    match packed.split_first() {
        Some((&PLAIN, body)) if body.len() <= most => Ok(Bytes::copy_from_slice(body)),
        Some((&PLAIN, body)) => Err(format!("body is {} bytes (maximum {most})", body.len())),
        Some((&ZSTD, body)) => {
            // Allocate what the frame announces: otherwise each small body would take the maximum.
            let said = zstd::zstd_safe::get_frame_content_size(body).ok().flatten();
            let room = said.and_then(|said| usize::try_from(said).ok()).unwrap_or(most);
            if room > most {
                return Err(format!("body is {room} bytes (maximum {most})"));
            }
            DECOMPRESSOR
                .with_borrow_mut(|decompressor| decompressor.decompress(body, room))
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
    fn bodies_come_back() {
        for body in [vec![], vec![1], b"the same again; ".repeat(100), (0..=255).collect(), vec![7; 1 << 20]]
        {
            let packed = pack(&body);
            assert!(packed.len() <= body.len() + 1);
            assert_eq!(unpack(&packed, 1 << 20).unwrap(), body);
        }
        assert!(pack(&b"the same again; ".repeat(100)).len() < 100);
    }

    #[test]
    fn what_is_no_body_is_refused() {
        for wrong in [&b""[..], b"\x01not packed", b"\x02later", b"\x00too long a body"] {
            assert!(unpack(wrong, 10).is_err(), "{wrong:?}");
        }
        assert!(unpack(&pack(&vec![7; 1000]), 999).is_err());
        let small = pack(&vec![7; 1000]);
        assert_eq!(
            unpack(&small, usize::MAX >> 1).map(|body| body.len()),
            Ok(1000),
            "no more room than it needs"
        );
    }
}
