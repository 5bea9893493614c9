//! Values as docker shows them.

use fleet::engine::value::{Value, map};

#[test]
fn keys_keep_their_order_and_empty_ones_may_be_left_out() {
    let value = map! {
        "Zone": 1,
        "Addr": "a<b",
        "ManagerStatus": Value::Null,
        "Labels": Value::Map(Vec::new()),
    };

    assert_eq!(value.json(), r#"{"Zone":1,"Addr":"a\u003cb","Labels":{}}"#);
    assert_eq!(
        value.pretty(),
        "{\n    \"Zone\": 1,\n    \"Addr\": \"a\\u003cb\",\n    \"Labels\": {}\n}"
    );
}

#[test]
fn members_are_found_under_either_spelling_of_id() {
    let value = map! { "Id": "x", "State": map! { "Running": true } };

    assert_eq!(value.member("ID").map(Value::as_text), Some("x"));
    assert!(value.at(&["State", "Running"]).is_true());
    assert_eq!(value.at(&["State", "Nope", "Deep"]), &Value::Null);
}
