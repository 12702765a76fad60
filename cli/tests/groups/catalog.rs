//! The commands for a catalog.

use std::time::Duration;

use serde_json::json;

use crate::cluster::{CATALOG, Cluster, eventually};
use crate::page::{self, documented, without_numbers};

#[test]
fn a_group_is_created_moved_and_deleted_from_a_node_that_is_not_its_member() {
    let mut cluster = Cluster::with_catalog("life", 4);
    assert_eq!(cluster.raftctl(4, "groups"), "the catalog has no group\n");
    let created = cluster.json(4, "create 7 2 1 --data lobby\x1b[J");
    assert_eq!((&created["members"], &created["settled"]), (&json!([1, 2]), &json!(true)));
    assert!(cluster.refused(4, "create 7 3").contains("group 7 exists already"));
    assert!(cluster.refused(4, "create 8 9").contains("node 9 is not a member of the catalog"));
    assert!(cluster.refused(1, "remove 2 --group 7").contains("`raftctl move`"));
    cluster.write(1, 7, "hello");

    assert_eq!(cluster.raftctl(4, "move 7 1 3"), "group 7 has the voters 2, 3\n");
    assert_eq!(cluster.read(3, 7), "hello");
    cluster.until_deleted(1, &[7]);
    assert!(cluster.raftctl(4, "groups --node 3").ends_with("  lobby\\u{1b}[J\n"));
    for filter in ["--node 1", "--unsettled"] {
        assert_eq!(cluster.json(4, &format!("groups {filter}")), json!({ "groups": [] }));
    }

    cluster.close(3);
    let held = cluster.json(3, "inspect")["groups"].take();
    assert_eq!(
        (&held[0]["generation"], &held[1]["generation"]),
        (&json!(0), &created["generation"])
    );
    assert!(cluster.raftctl(3, "inspect").contains(&format!("  {}  ", created["generation"])));
    cluster.open_with_catalog(3);

    // The question gets no answer.
    let asked = cluster.refused(4, "delete-group 7");
    assert!(
        asked.contains("on the nodes 2, 3") && asked.ends_with("nothing was deleted\n"),
        "{asked}"
    );
    assert_eq!(cluster.read(2, 7), "hello");
    cluster.raftctl(4, "delete-group 7 --yes");
    for node_id in &[2, 3] {
        cluster.until_deleted(*node_id, &[7]);
    }
    assert!(cluster.refused(4, "delete-group 7 --yes").contains("the catalog has no group 7"));
}

#[test]
fn a_node_without_a_catalog_says_so() {
    let mut cluster = Cluster::new("none");
    assert!(cluster.refused(1, "groups").contains("no node is running"));
    cluster.open(1);
    for command in ["groups", "create 7 1", "move 7 1 2", "set-members 7 1", "delete-group 7"] {
        assert!(cluster.refused(1, command).starts_with("raftctl: no catalog runs on this node"));
    }
}

#[test]
fn a_move_continues_after_its_command_has_timed_out() {
    let mut cluster = Cluster::with_catalog("interrupted", 4);
    cluster.raftctl(1, "create 7 1 2 3");
    cluster.close(4);
    cluster.refused(1, "move 7 3 4 --timeout 1");
    let listed =
        cluster.until(1, "groups --unsettled", "* group 7: adding the nodes [4] has failed");
    assert!(without_numbers(&listed).contains("# # unsettled #, #, # #\n"), "{listed}");
    cluster.until(
        1,
        "metrics",
        "libraft_catalog_unsettled_groups{cluster=\"orders\",catalog=\"1\"} 1\n",
    );
    cluster.open_with_catalog(4);
    cluster.until_deleted(3, &[7]);
    assert_eq!(cluster.raftctl(1, "move 7 3 4"), "group 7 has the voters 1, 2, 4\n");
}

#[test]
fn a_node_is_replaced_in_all_groups_of_the_catalog_and_then_in_the_catalog() {
    let mut cluster = Cluster::with_catalog("replace", 3);
    let moved: Vec<u64> = (10..30).collect();
    for group_id in &moved {
        // Node 1, on which the command runs, is not a member.
        cluster.raftctl(1, &format!("create {group_id} 2 3"));
        cluster.write(2, *group_id, &format!("room {group_id}"));
    }
    cluster.raftctl(1, "create 7 1 2");
    let refused = cluster.refused(1, "replace 3 2");
    assert!(refused.contains("both vote in the groups 1, 10, 11, "), "{refused}");
    assert!(cluster.refused(1, "replace 3 4").contains("name the address"));

    let command = format!("replace 3 4 {}", cluster.address(4));
    assert!(cluster.refused(1, &command).contains("node 4 has not joined the catalog"));
    cluster.open_with_catalog(4);
    let said = cluster.raftctl(1, &command);
    assert_eq!(said, "node 4 has taken the place of node 3 in 20 groups and in the catalog\n");
    assert_eq!(cluster.members(1, CATALOG), (vec![1, 2, 4], vec![]));
    assert_eq!(cluster.members(1, 7).0, [1, 2]);
    for group_id in &moved {
        assert_eq!(cluster.read(4, *group_id), format!("room {group_id}"));
    }
    cluster.until_deleted(3, &moved);
    assert!(cluster.refused(1, &command).contains("node 3 is not a member of any group"));
}

#[test]
fn a_learner_that_is_gone_is_replaced_by_a_learner_and_leaves_no_alert() {
    let mut cluster = Cluster::with_catalog("gone", 5);
    cluster.raftctl(1, "create 7 1 2 4");
    cluster.lose(4);
    assert_eq!(cluster.json(2, "replace 4 5"), json!({ "groups": 1, "catalog": true }));
    assert_eq!(cluster.members(1, CATALOG), (vec![1, 2, 3], vec![5]));
    assert_eq!(cluster.members(1, 7), (vec![1, 2, 5], vec![]));
    cluster.until(1, "metrics", "libraft_catalog_evictions{cluster=\"orders\",catalog=\"1\"} 0\n");
}

#[test]
fn the_page_for_operators_shows_what_raftctl_prints_with_a_catalog() {
    let mut cluster = Cluster::with_catalog("page", 3);
    for node_id in [4, 5] {
        cluster.open_with_catalog(node_id);
    }
    for group_id in 7..=10 {
        cluster.raftctl(1, &format!("create {group_id} 1 2 3"));
    }
    let commands = documented(page::parts().1);
    let mut failed = String::new();
    assert!(commands.len() >= 4, "{commands:?}");
    for (command, shown) in commands {
        let typed = command.replace("10.0.0.4:4001", &cluster.address(4));
        let typed = typed.replace("10.0.0.5:4001", &cluster.address(5));
        let output = eventually(|| match cluster.raftctl(1, &typed) {
            // The page says to repeat it then.
            table if command == "rebalance" && table.contains("away") => Err(table),
            output => Ok(output),
        });
        // The page leaves out the progress of the moves, such as "[1/3] group 7: moved ...".
        let output: String =
            output.split_inclusive('\n').filter(|line| !line.starts_with('[')).collect();
        if without_numbers(&output) != without_numbers(&shown) {
            failed += &format!("$ raftctl {command}\n{output}");
        }
    }
    assert!(failed.is_empty(), "the page should say:\n{failed}");
}

#[test]
fn groups_that_cannot_move_do_not_hold_up_the_replacement_of_their_node_in_others() {
    let mut cluster = Cluster::with_catalog("stuck", 5);
    cluster.raftctl(1, "create 7 4");
    cluster.raftctl(1, "create 8 1 2 4");
    cluster.lose(4);
    let refused = cluster.refused(1, "replace 4 5 --concurrency 1");
    assert!(refused.contains("group 7") && refused.contains("1 of 2 groups are done"), "{refused}");
    assert_eq!(cluster.members(1, 8).0, [1, 2, 5]);
}

#[test]
fn an_emptied_learner_of_the_catalog_takes_its_own_place() {
    let mut cluster = Cluster::with_plain_catalog("learner", 4);
    cluster.raftctl(1, "create 7 1 2 4");
    cluster.write(1, 7, "hello");
    cluster.lose(4);
    cluster.open_with_catalog(4);
    let done = "node 4 is back in 1 group and in the catalog";
    let earlier = cluster.raftctl(1, "members --group 7 --json");
    cluster.until(1, "replace 4 4", done);
    // Not only soon: the operator may empty the next node now.
    let incarnations = |members: &str| {
        members.split("incarnation").skip(1).map(|it| it[..40].to_string()).collect::<Vec<_>>()
    };
    assert_ne!(
        incarnations(&cluster.raftctl(1, "members --group 7 --json")),
        incarnations(&earlier)
    );
    assert_eq!(cluster.members(1, 7), (vec![1, 2, 4], vec![]));
    cluster.until_healthy(4);
    assert_eq!(cluster.read(4, 7), "hello");
    for repeated in ["replace 4 4", "replace 2 2"] {
        assert!(cluster.raftctl(1, repeated).contains("is back in 1 group"));
    }
    assert_eq!(cluster.members(1, CATALOG), (vec![1, 2, 3], vec![4]));
}

#[test]
fn a_learner_of_the_catalog_with_two_lost_directories_takes_its_own_place() {
    let mut cluster = Cluster::with_plain_catalog("twice", 4);
    cluster.lose(4);
    cluster.open_with_catalog(4);
    cluster.raftctl(1, &format!("add 4 {} --learner --group {CATALOG}", cluster.address(4)));
    cluster.lose(4);
    cluster.open_with_catalog(4);
    cluster.until(1, "replace 4 4", "node 4 is back");
    cluster.until_healthy(4);
}

#[test]
fn a_node_is_not_replaced_by_itself_until_it_serves_each_of_its_groups() {
    let mut cluster = Cluster::with_catalog("not-serving", 4);
    cluster.break_start(Some(3));
    cluster.raftctl(1, "create 7 1 2 3");
    cluster.write(1, 7, "hello");
    // Node 4 has no replica, and so knows only what the catalog records.
    cluster.close(4);
    cluster.open_with_catalog_timeout(4, Duration::from_secs(2));
    cluster.until(4, "replace 3 3", "node 3 does not serve group 7");
    cluster.until(3, "health", "the volume is not mounted");

    cluster.break_start(None);
    cluster.raftctl(1, "replace 3 3");
    let status = cluster.node(3).group(7).expect("it runs").status().expect("it has a status");
    assert!(status.applied_index > 1, "{status:?}");
}

#[test]
fn a_move_that_is_stuck_does_not_fail_the_replacement_of_a_member_that_stays() {
    let mut cluster = Cluster::with_catalog("stuck-move", 4);
    cluster.raftctl(1, "create 7 1 2 3");
    cluster.close(4);
    cluster.refused(1, "move 7 2 4");
    cluster.lose(3);
    cluster.open_with_catalog(3);
    cluster.until(1, "replace 3 3", "in 1 group and in the catalog");
}

#[test]
fn a_move_back_to_a_founder_that_has_never_started_is_not_complete() {
    let mut cluster = Cluster::with_catalog("back", 5);
    cluster.break_start(Some(3));
    cluster.raftctl(1, "create 7 1 2 3");
    for node_id in [4, 5] {
        cluster.close(node_id);
    }
    cluster.refused(1, "move 7 3 4");
    cluster.open_with_catalog_timeout(5, Duration::from_secs(2));
    for back in ["move 7 4 3", "set-members 7 1 2 3", "replace 3 3", "move 7 4 3"] {
        cluster.until(5, back, "node 3 does not serve group 7");
    }
    cluster.break_start(None);
    cluster.raftctl(1, "move 7 4 3");
    assert!(cluster.node(3).group(7).is_some());
}

#[test]
fn a_node_that_has_forgotten_a_group_is_taken_back_by_its_replacement() {
    let mut cluster = Cluster::with_refusing_catalog("forgotten", 4);
    for group_id in [7, 8] {
        cluster.raftctl(1, &format!("create {group_id} 1 2 3"));
        cluster.write(3, group_id, "hello");
    }
    // The leader of one group is at work on a move that is stuck.
    cluster.close(4);
    cluster.refused(1, "move 8 2 4");
    cluster.close(3);
    for id in &[7, 8] {
        cluster.raftctl(3, &format!("forget-group {id} --force"));
    }
    cluster.open_with_catalog(3);
    cluster.until(1, "replace 3 3", "node 3 is back in 2 groups");
    assert_eq!([cluster.read(3, 7), cluster.read(3, 8)], ["hello"; 2]);
}

#[test]
fn a_state_that_the_program_has_yet_to_delete_is_shown_until_it_is_forgotten() {
    let mut cluster = Cluster::with_catalog("undeleted", 3);
    cluster.refuse_deletions(true);
    cluster.raftctl(3, "create 7 1 2 3");
    cluster.raftctl(1, "set-members 7 1 2");
    cluster.until(3, "health", "the volume is read-only");
    cluster.close(3);
    assert!(cluster.raftctl(3, "inspect").contains("the program has yet to delete its state"));
    assert_eq!(cluster.json(3, "inspect")["undeleted_states"], json!([7]));
    assert!(cluster.refused(3, "forget-group 7").contains("delete the state, and repeat this"));
    cluster.raftctl(3, "forget-group 7 --force");
    assert_eq!(cluster.json(3, "inspect")["undeleted_states"], json!([]));
}

#[test]
fn a_group_sleeps_until_the_catalog_takes_its_emptied_member_back() {
    let mut cluster = Cluster::with_catalog("emptied-asleep", 3);
    cluster.raftctl(1, "create 7 1 2 3");
    for node_id in 1..=3 {
        cluster.start_group(node_id, 8, &[1, 2, 3]);
    }
    for group_id in [7, 8] {
        cluster.write(3, group_id, "hello");
    }
    cluster.lose(3);
    // Group 8 keeps the node connected. The catalog's own group stays awake to call it back.
    cluster.open(3);
    cluster.start_group(3, 8, &[1, 2, 3]);
    assert_eq!(cluster.read(3, 8), "hello");
    cluster.write(1, 7, "again");
    eventually(|| match cluster.node(1).status().unwrap().sleeping_groups {
        2 => Ok(()),
        count => Err(format!("{count} groups sleep")),
    });
    cluster.close(3);
    cluster.open_with_catalog(3);
    assert_eq!(cluster.read(3, 7), "again");
}

#[test]
fn a_new_group_does_not_wait_behind_groups_that_cannot_form() {
    let cluster = Cluster::with_catalog("behind", 3);
    // Node 2 runs, but not these groups. They look for a leader in turns of 20 s.
    for group_id in 1_000..2_500 {
        cluster.start_group(1, group_id, &[1, 2]);
    }
    assert_eq!(cluster.raftctl(1, "create 7 1"), "group 7 has the voters 1\n");
}
