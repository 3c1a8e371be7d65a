//! Turns the comparison of orders into a trial's verdict.

use crate::verdict::Verdict;
pub use plait_load::orders::{Book, Compared, Orders, request, txn};
use serde_json::Value;

impl Verdict {
    /// Compares the answers with the last read of a service, and adds what it finds.
    pub(crate) fn compare(&mut self, book: &Book, name: &str, read: Result<Vec<Value>, String>) -> Compared {
        match read {
            Ok(read) => book.compare(name, &read, |why| self.violation(why)),
            Err(why) => {
                self.doubts.push(format!("the {name} could not be read: {why}"));
                Compared { not_checked: Some(why), ..Compared::default() }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use plait_load::Outcome::{No, Unknown, Yes};

    fn judged(there: Result<&[u64], &str>) -> Verdict {
        let (book, mut verdict) = (Book::default(), Verdict::default());
        for (number, outcome) in (0..).zip([Yes, Yes, Yes, No, Unknown]) {
            book.note(&plait_load::End {
                outcome,
                value: number.into(),
                error: None,
                cause: None,
                reusable: true,
            });
        }
        verdict.compare(&book, "cache", there.map(|numbers| vec![numbers.into()]).map_err(str::to_owned));
        verdict
    }

    #[test]
    fn an_order_without_an_answer_may_go_either_way() {
        assert_eq!([judged(Ok(&[0, 1, 2])).word(), judged(Ok(&[0, 1, 2, 4])).word()], ["valid"; 2]);
        assert_eq!(judged(Err("no majority")).word(), "unknown");
    }

    #[test]
    fn two_errors_do_not_cancel_out() {
        assert_eq!(
            judged(Ok(&[0, 2, 3])).violations,
            ["order 1 was acknowledged, and the cache lacks it", "order 3 was refused, and the cache has it"]
        );
        assert_eq!(judged(Ok(&[0, 1, 2, 2])).violations, ["order 2 is in the cache 2 times"]);
        assert_eq!(judged(Ok(&[0, 1, 2, 9])).violations, ["order 9 was never sent, and the cache has it"]);
    }
}
