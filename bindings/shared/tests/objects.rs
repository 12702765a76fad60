//! Which calls of a replicated object are the same for an idempotency key.

use std::collections::BTreeSet;

use libraft_shared::objects::call_identity;

fn of_arguments(arguments: &str) -> Option<Vec<u8>> {
    call_identity(format!(r#"{{"method":"m","args":[{arguments}]}}"#).as_bytes())
}

#[test]
fn the_identity_of_a_call_is_the_one_whose_digest_older_logs_keep() {
    let call = br#"{"method": "add_Item", "time_ms": 1, "seed": 2, "kwargs": {"due_at": null},
        "args": ["\u00e9\ud800", -12, 1e21, 0.5, [true, false], {"b": 1.0, "a": {}}]}"#;
    let identity = b"7:additem5:\xc3\xa9\xed\xa0\x80#-12;#1000000000000000000000;\
        #x3fe0000000000000;[tf]{1:a{}1:b#1;}{5:dueAtn}";
    assert_eq!(call_identity(call).as_deref(), Some(&identity[..]));
}

#[test]
fn python_and_javascript_write_the_same_call_differently() {
    let pairs = [
        (r#"{"method":"a_b","args":[],"kwargs":{},"seed":1}"#, r#"{ "seed": 2, "method": "aB" }"#),
        (r#"{"method":"m","kwargs":{"a_b":1}}"#, r#"{"method":"m","args":[{"aB":1}]}"#),
    ];
    for (python, javascript) in pairs {
        let identity = call_identity(python.as_bytes()).expect(python);
        assert_eq!(call_identity(javascript.as_bytes()), Some(identity));
    }
    for (python, javascript) in [
        ("1.0, -0.0, -0, 1e-07, 1e+16", "1,0,0,1e-7,10000000000000000"),
        ("1000000000000000000000", "1e+21"),
        (r#""\ud83d\ude00\u00e9\/\udc00""#, r#""😀é/\uDC00""#),
        (r#"{"b":1,"\ud800":2,"1":3}"#, r#"{"1":3,"b":1,"\ud800":2}"#),
    ] {
        assert_eq!(of_arguments(javascript), Some(of_arguments(python).expect(python)));
    }
}

#[test]
fn other_arguments_make_another_call() {
    let long = "9".repeat(599);
    let listed = r#"1 "1" 1,1 11 [1] [1],1 [1,1] [] {} null true 0.1 0.10000000000000002 "" "a","b"
        "ab" "\ud800" "\ud801" "\ufffd" "\ud800\n" {"a_b":1} {"aB":1} 9007199254740992
        9007199254740993"#;
    let mut all = vec![String::new(), format!("{long}8"), format!("{long}9")];
    all.extend(listed.split_whitespace().map(String::from));
    let identities: BTreeSet<_> = all.iter().map(|it| of_arguments(it).expect(it)).collect();
    assert_eq!(identities.len(), all.len());
}

#[test]
fn what_no_member_would_execute_has_no_identity() {
    for data in ["", "[]", "{}", r#"{"method":1}"#, r#"{"method":"m","args":{}}"#] {
        assert_eq!(call_identity(data.as_bytes()), None, "{data}");
    }
    let nested = |depth| of_arguments(&("[".repeat(depth) + &"]".repeat(depth)));
    assert!(nested(62).is_some());
    assert_eq!(nested(63), None);
    assert_eq!(nested(1000), None);
}
