//! HTTP responses.

use fake_mke::http::Answer;
use fake_mke::wire::response;

#[test]
fn a_client_is_told_when_to_try_again() {
    let answer = Answer {
        retry_after: Some(10),
        ..Answer::text(429, "later")
    };

    assert_eq!(response(answer).headers()["retry-after"], "10");
}
