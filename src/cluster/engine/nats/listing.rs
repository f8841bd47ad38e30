//! Lists the subjects of a bucket while others are added and removed.
//!
//! The server sorts all subjects for each request and returns up to 100,000 from an offset, so the
//! pages shift against each other. Here they overlap, and the position is the last subject, not a
//! number: a page counts only if it begins at or before that, and only what follows it is new.

/// A listing under way. It yields each subject once that exists from its beginning to its end.
#[derive(Default)]
pub(crate) struct Listing {
    /// The offset of the next request.
    pub(crate) offset: usize,
    /// Sorted.
    pub(crate) subjects: Vec<String>,
}

impl Listing {
    /// Adds the page at `offset` of `total` subjects; returns whether the listing is complete.
    pub(crate) fn add(&mut self, mut page: Vec<String>, total: usize) -> bool {
        page.sort_unstable();
        let known = page.partition_point(|subject| Some(subject) <= self.subjects.last());
        if known == 0 && self.offset > 0 {
            self.offset = self.offset.min(total) / 2;
            return false;
        }
        let is_last = page.is_empty() || self.offset + page.len() >= total;
        self.offset += page.len() - page.len() / OVERLAP_PART;
        self.subjects.extend(page.drain(known..));
        is_last
    }
}

/// One part in so many of a page is asked for again with the next.
const OVERLAP_PART: usize = 10;

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_subject_that_stays_is_listed_once_however_the_pages_shift() {
        let names =
            |letter: char, count: usize| (0..count).map(move |at| format!("{letter}{at:04}"));
        for (added, removed) in [(0, 0), (3, 0), (60, 0), (0, 3), (0, 150), (0, 600), (40, 70)] {
            let mut held: BTreeSet<_> = names('b', 600).chain(names('k', 450)).collect();
            let (mut listing, mut new, mut old) =
                (Listing::default(), names('a', 9999), names('b', 600));
            while {
                let page = held.iter().skip(listing.offset).take(100).cloned().collect();
                !listing.add(page, held.len())
            } {
                held.extend(new.by_ref().take(added));
                old.by_ref().take(removed).for_each(|name| assert!(held.remove(&name)));
            }
            listing.subjects.retain(|name| name.starts_with('k'));
            assert!(listing.subjects.into_iter().eq(names('k', 450)), "+{added} -{removed}");
        }
    }
}
