//! Faults that a test can ask for, to see how the library reports a defect of its own. They exist only with
//! the feature `injected-faults`, which only those tests switch on.

/// Whether a proposal asks for this defect: it then ends with "inject: " and the name of the defect.
pub(crate) fn asks_for(proposal: &[u8], defect: &str) -> bool {
    cfg!(feature = "injected-faults")
        && proposal.strip_suffix(defect.as_bytes()).is_some_and(|rest| rest.ends_with(b"inject: "))
}
