//! Records proposals and their outcomes, and checks the members' contents against them.

use std::collections::{HashMap, HashSet};

#[derive(Default)]
pub struct History {
    entries: HashMap<String, Outcome>,
    codes: HashMap<String, usize>,
    acknowledgements: Vec<Acknowledgement>,
}

/// A proposal that succeeded.
pub struct Acknowledgement {
    pub text: String,
    pub term: u64,
    pub index: u64,
    /// When the member gave the answer: see [`crate::monotonic_ms`].
    pub at_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Outcome {
    Unanswered,
    Done,
    Rejected,
    Unknown,
}

impl History {
    pub fn proposed(&mut self, text: &str) {
        let before = self.entries.insert(text.to_string(), Outcome::Unanswered);
        assert_eq!(before, None, "the test proposed '{text}' twice");
    }

    /// Records an answer: `done`, `rejected` or `unknown`, the entry, and more. Or records
    /// `proposed` and the entry, from a member that has its own client.
    pub fn record(&mut self, line: &str) {
        let mut words = line.split(' ');
        let (Some(word), Some(text)) = (words.next(), words.next()) else { return };
        let outcome = match word {
            "proposed" => return self.proposed(text),
            "done" => Outcome::Done,
            "rejected" => Outcome::Rejected,
            "unknown" => Outcome::Unknown,
            _ => return,
        };
        let known = self.entries.get_mut(text);
        let known = known.unwrap_or_else(|| panic!("'{text}' was answered but never proposed"));
        assert_eq!(*known, Outcome::Unanswered, "'{text}' was answered twice: {line}");
        *known = outcome;
        if outcome == Outcome::Done {
            let numbers: Vec<u64> = words.filter_map(|word| word.parse().ok()).collect();
            // A member of an older build prints only the index.
            if let [index, term, at_ms] = numbers[..] {
                let text = text.to_string();
                self.acknowledgements.push(Acknowledgement { text, term, index, at_ms });
            }
        } else if let Some(code) = words.next() {
            *self.codes.entry(code.to_string()).or_default() += 1;
        }
    }

    pub fn acknowledgements(&self) -> &[Acknowledgement] {
        &self.acknowledgements
    }

    /// Records that the group is recovered from a log that ends at this entry. From now on no
    /// member may hold a proposal acknowledged after it. Returns the number of such proposals.
    pub fn discard_after(&mut self, term: u64, index: u64) -> usize {
        let all = self.acknowledgements.iter();
        let later = all.filter(|done| (done.term, done.index) > (term, index));
        self.entries.extend(later.clone().map(|done| (done.text.clone(), Outcome::Rejected)));
        later.count()
    }

    /// How many proposals were answered with this code.
    pub fn failed_with(&self, code: &str) -> usize {
        self.codes.get(code).copied().unwrap_or(0)
    }

    /// Proposals without an answer that were made at one of these members.
    pub fn unanswered(&self, members: &[usize]) -> usize {
        let of_members =
            |text: &str| members.iter().any(|member| text.ends_with(&format!("-{}", member + 1)));
        self.entries
            .iter()
            .filter(|(text, outcome)| **outcome == Outcome::Unanswered && of_members(text))
            .count()
    }

    /// The proposals of a member that was killed will never be answered.
    pub fn lost(&mut self, member: usize) {
        let suffix = format!("-{}", member + 1);
        for (text, outcome) in &mut self.entries {
            if *outcome == Outcome::Unanswered && text.ends_with(&suffix) {
                *outcome = Outcome::Unknown;
            }
        }
    }

    pub fn done(&self) -> usize {
        self.entries.values().filter(|outcome| **outcome == Outcome::Done).count()
    }

    /// Panics unless `held` has every acknowledged entry, no rejected one, none twice, and none
    /// that was never proposed.
    pub fn check(&self, held: &[String], who: &str) {
        let mut seen = HashSet::new();
        for text in held {
            assert!(seen.insert(text), "{who} holds '{text}' twice");
            match self.entries.get(text) {
                None => panic!("{who} holds '{text}', which nobody proposed"),
                Some(Outcome::Rejected) => panic!("{who} holds '{text}', which was rejected"),
                Some(_) => {}
            }
        }
        for (text, outcome) in &self.entries {
            if *outcome == Outcome::Done {
                assert!(seen.contains(text), "{who} lost '{text}', which was acknowledged");
            }
        }
    }
}
