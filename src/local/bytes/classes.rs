//! The sizes of chunks.
//!
//! Each size is a fraction of a page, rounded down to a multiple of 8, so a page wastes less than 8
//! bytes per chunk. Adjacent sizes differ by at most 1/16 plus 8 bytes, or by 1/8 for chunks larger
//! than 1/16 of a page. So a piece of n bytes wastes at most n / 8 + 8.

/// The size of a page in bytes. Two of them, with the overhead of the allocator, fit 64 KiB, the
/// unit in which WebAssembly memory grows.
pub const PAGE: usize = (1 << 15) - (1 << 9);
/// The largest chunk. Larger pairs are split.
pub const PIECE_MAX: usize = PAGE / 8;
/// The number of size classes.
pub const CLASSES: usize = count_classes();

const SIZE_MIN: usize = 16;

/// The chunk size of each class, ascending.
const SIZES: [u16; CLASSES] = sizes();

/// Returns the smallest class for a piece of `length` bytes, at most [`PIECE_MAX`].
pub(super) fn class_of(length: usize) -> usize {
    debug_assert!(length <= PIECE_MAX, "larger pairs are split");
    SIZES.partition_point(|&size| usize::from(size) < length)
}

pub(super) fn size_of_class(class: usize) -> usize {
    usize::from(SIZES[class])
}

pub(super) fn chunks_in_page(class: usize) -> u32 {
    (PAGE / size_of_class(class)) as u32
}

/// Returns the next smaller size.
const fn below(size: usize) -> usize {
    let mut count = PAGE / size + 1;
    let mut found = (PAGE / count) & !7;
    while found == size {
        count += 1;
        found = (PAGE / count) & !7;
    }
    loop {
        count += 1;
        let next = (PAGE / count) & !7;
        if next < SIZE_MIN || 16 * (size - 8) > 17 * next {
            return found;
        }
        found = next;
    }
}

const fn count_classes() -> usize {
    let (mut count, mut size) = (1, PIECE_MAX);
    while size > SIZE_MIN {
        size = below(size);
        count += 1;
    }
    count
}

const fn sizes() -> [u16; CLASSES] {
    let mut sizes = [0; CLASSES];
    let (mut at, mut size) = (CLASSES - 1, PIECE_MAX);
    while at > 0 {
        sizes[at] = size as u16;
        size = below(size);
        at -= 1;
    }
    sizes[0] = size as u16;
    sizes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_piece_wastes_at_most_an_eighth_and_eight_bytes() {
        for length in 1..=PIECE_MAX {
            let size = size_of_class(class_of(length));
            assert!(size >= length, "{length} bytes do not fit {size}");
            let waste = size - length;
            assert!(waste <= length / 8 + 8 || size == SIZE_MIN, "{length} bytes take {size}");
            assert!(waste <= length / 16 + 8 || size > PAGE / 16 || size == SIZE_MIN, "{length}");
        }
    }

    #[test]
    fn a_page_has_less_than_eight_bytes_a_chunk_left_over() {
        for class in 0..CLASSES {
            let (size, count) = (size_of_class(class), chunks_in_page(class) as usize);
            assert!(PAGE - size * count < 8 * count, "{count} of {size}");
            assert!(64 * (PAGE - size * count) <= PAGE, "a 64th of the page for {size}");
            assert_eq!(size % 8, 0, "chunks are aligned");
        }
        assert_eq!((size_of_class(0), size_of_class(CLASSES - 1)), (SIZE_MIN, PIECE_MAX));
    }
}
