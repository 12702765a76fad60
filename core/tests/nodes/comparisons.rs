//! Tests of state comparison: members with equal states confirm it, and a diverged
//! member is identified.

use std::sync::{Arc, Mutex, mpsc};

use crate::support::{
    Behaviour, Folder, Hook, TIMEOUT, cluster_with, eventually, hear, leader, listen, propose,
    status,
};
use libraft::machine::MachineKind;
use libraft::{Code, GroupEvent, GroupOptions};

#[test]
fn a_member_whose_state_differs_is_named_on_every_node_and_the_group_continues() {
    for kind in [MachineKind::InMemory, MachineKind::Concurrent] {
        let folder = Folder::new();
        let options = |options| GroupOptions { state_comparison_interval_ms: 100, ..options };
        let members =
            cluster_with(&folder, 3, |_| Behaviour { kind, ..Behaviour::default() }, options);
        let leads = leader(&members);
        let compared = |entry: &str| {
            let index = propose(&members[leads].group, entry).unwrap().index;
            for member in &members {
                eventually("the comparison of equal states", || {
                    (status(&member.group).compared_index > index).then_some(())
                });
            }
        };
        compared("a");
        compared("b");

        let differs = (leads + 1) % 3;
        let events: Vec<_> = members.iter().map(|member| listen(&member.group)).collect();
        members[differs].probe.lose_last();
        propose(&members[leads].group, "c").unwrap();
        let node_id = differs as u64 + 1;
        for (member, events) in members.iter().zip(&events) {
            let index = hear(events, |event| match event {
                GroupEvent::StateDiffers { node_id: named, index } => {
                    assert_eq!(*named, node_id);
                    Some(*index)
                }
                _ => None,
            });
            let named: Vec<u64> = eventually("the status names the member", || {
                let listed = member.group.members().unwrap();
                let different = |member: &&libraft::Member| member.different_at_index == index;
                let named: Vec<u64> = listed.iter().filter(different).map(|m| m.node_id).collect();
                (!named.is_empty()).then_some(named)
            });
            assert_eq!(named, [node_id]);
        }
        let warning = eventually("a warning", || status(&members[differs].group).warning);
        assert_eq!(warning.code, Code::Corrupted);
        assert!(warning.message.contains("a different state from"), "{warning}");
        propose(&members[differs].group, "d").unwrap();
    }
}

#[test]
fn a_member_that_lagged_when_the_states_were_compared_is_compared_later_even_without_writes() {
    let folder = Folder::new();
    let options = |options| GroupOptions { state_comparison_interval_ms: 100, ..options };
    let (entered, is_saving) = mpsc::channel();
    let (resume, resumed) = mpsc::channel::<()>();
    let resumed = Arc::new(Mutex::new(resumed));
    // Node 3's first comparison blocks until the others have advanced.
    let behaviour = |node_id| {
        let entered = entered.clone();
        let resumed = resumed.clone();
        let before_save: Hook = Box::new(move || {
            let _ = entered.send(());
            let _: Result<(), _> = resumed.lock().unwrap().recv();
            Ok(())
        });
        let before_save = (node_id == 3).then(|| Arc::new(Mutex::new(before_save)));
        Behaviour { kind: MachineKind::Concurrent, before_save, ..Behaviour::default() }
    };
    let members = cluster_with(&folder, 3, behaviour, options);
    propose(&members[0].group, "a").unwrap();
    is_saving.recv_timeout(TIMEOUT).unwrap();
    let index = propose(&members[0].group, "b").unwrap().index;
    eventually("another comparison, for which node 3 has no time", || {
        (status(&members[2].group).applied_index > index).then_some(())
    });
    drop(resume);
    for member in &members {
        eventually("the comparison with the member that lagged", || {
            (status(&member.group).compared_index > index).then_some(())
        });
    }
}
