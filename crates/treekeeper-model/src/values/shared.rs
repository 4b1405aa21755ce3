//! Shared byte slices: the data of a whole tree is stored in a few big chunks, and plans refer to them.
//!
//! `codec` interprets the bytes.

use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

/// A part of a chunk of shared memory; a clone copies no bytes.
///
/// A million small allocations would cost more time and memory than the bytes in them. The entire chunk stays
/// as long as anything refers to it.
#[derive(Clone, Default)]
pub struct SharedBytes {
    chunk: Option<Arc<Vec<u8>>>,
    start: u32,
    end: u32,
}

impl SharedBytes {
    /// The data of a znode that has none. They equal empty data, and only a backup and its restore tell them apart.
    pub const NULL: SharedBytes = SharedBytes {
        chunk: None,
        start: u32::MAX,
        end: 0,
    };

    /// Returns whether these are [`SharedBytes::NULL`].
    pub fn is_null(&self) -> bool {
        self.start > self.end
    }

    /// Returns the bytes.
    pub fn as_slice(&self) -> &[u8] {
        match &self.chunk {
            Some(chunk) => &chunk[self.start as usize..self.end as usize],
            None => &[],
        }
    }

    /// Returns the bytes from `start` to `end` (exclusive), which must be within these.
    pub fn part(&self, start: usize, end: usize) -> SharedBytes {
        assert!(start <= end && end <= self.len(), "a part is within the whole");
        if start == end {
            return SharedBytes::default();
        }
        SharedBytes {
            chunk: self.chunk.clone(),
            start: self.start + small(start),
            end: self.start + small(end),
        }
    }
}

impl Deref for SharedBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        self.as_slice()
    }
}

impl AsRef<[u8]> for SharedBytes {
    fn as_ref(&self) -> &[u8] {
        self.as_slice()
    }
}

impl From<Vec<u8>> for SharedBytes {
    fn from(bytes: Vec<u8>) -> SharedBytes {
        let end = small(bytes.len());
        ChunkBuilder { bytes }.finish().part((0, end))
    }
}

impl From<&[u8]> for SharedBytes {
    fn from(bytes: &[u8]) -> SharedBytes {
        bytes.to_vec().into()
    }
}

impl From<Box<[u8]>> for SharedBytes {
    fn from(bytes: Box<[u8]>) -> SharedBytes {
        bytes.into_vec().into()
    }
}

impl PartialEq for SharedBytes {
    fn eq(&self, other: &SharedBytes) -> bool {
        let mine = self.as_slice();
        let theirs = other.as_slice();
        // Shared bytes need no comparison.
        std::ptr::eq(mine, theirs) || mine == theirs
    }
}

impl Eq for SharedBytes {}

impl fmt::Debug for SharedBytes {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_slice(), formatter)
    }
}

/// A range of bytes in a chunk: start, and end (exclusive).
pub type Span = (u32, u32);

/// A chunk that is being filled.
#[derive(Debug, Default)]
pub struct ChunkBuilder {
    bytes: Vec<u8>,
}

impl ChunkBuilder {
    /// Returns an empty chunk with room for this many bytes.
    pub fn with_capacity(bytes: usize) -> ChunkBuilder {
        ChunkBuilder {
            bytes: Vec::with_capacity(bytes),
        }
    }

    /// Lets `write` append to the chunk, and returns the span of the new bytes.
    pub fn add<E>(&mut self, write: impl FnOnce(&mut Vec<u8>) -> Result<(), E>) -> Result<Span, E> {
        let start = small(self.bytes.len());
        write(&mut self.bytes)?;
        Ok((start, small(self.bytes.len())))
    }

    /// Appends these bytes and returns their span.
    pub fn push(&mut self, bytes: &[u8]) -> Span {
        let start = small(self.bytes.len());
        self.bytes.extend_from_slice(bytes);
        (start, small(self.bytes.len()))
    }

    /// Returns the finished chunk.
    pub fn finish(self) -> Chunk {
        Chunk(Arc::new(self.bytes))
    }
}

/// A finished chunk.
#[derive(Clone, Debug)]
pub struct Chunk(Arc<Vec<u8>>);

impl Chunk {
    /// Returns the bytes of a span that the builder returned.
    pub fn part(&self, span: Span) -> SharedBytes {
        let (start, end) = span;
        SharedBytes {
            chunk: (start < end).then(|| Arc::clone(&self.0)),
            start,
            end,
        }
    }
}

fn small(number: usize) -> u32 {
    u32::try_from(number).unwrap_or_else(|_| unreachable!("a chunk has fewer than 2^32 bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chunk_parts_return_the_stored_bytes() {
        let mut builder = ChunkBuilder::with_capacity(8);
        let places = [builder.push(b"one"), builder.push(b""), builder.push(b"two")];
        let chunk = builder.finish();
        let parts = places.map(|place| chunk.part(place));
        assert_eq!(parts, [b"one".as_slice(), b"", b"two"].map(SharedBytes::from));
        assert_eq!(size_of::<SharedBytes>(), 16);
        let whole = SharedBytes::from(b"xone".as_slice()).part(1, 4);
        assert_eq!(
            [whole.part(0, 2), whole.part(3, 3)],
            [b"on".as_slice(), b""].map(SharedBytes::from)
        );
    }
}
