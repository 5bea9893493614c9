//! Tests the errors for a scenario that was copied from a web page or a chat.

use crate::site::assert_has;
use crate::{CONFIG, bare, run_in};

#[tokio::test(start_paused = true)]
async fn the_error_names_the_pasted_character_or_fence() {
    for (scenario, cause, place) in [
        (
            "seed:\u{a0}7\nrandom-events: 0\n",
            "a non-breaking space",
            "storm.yaml:1:6",
        ),
        (
            "seed: 7\nevents:\n\u{2013} {at: 1s, do: undo}\n",
            "a typographic dash",
            "storm.yaml:3:1",
        ),
        ("```yaml\nseed: 7\n```\n", "a code fence", "storm.yaml:1:1"),
    ] {
        let home = tempfile::tempdir().unwrap();
        std::fs::create_dir(home.path().join("work")).unwrap();
        std::fs::write(home.path().join("work/storm.yaml"), scenario).unwrap();

        let ran = run_in(home, &bare(), CONFIG, "rehearse --scenario storm.yaml").await;

        assert_eq!(ran.status, 2, "{}", ran.stderr);
        assert_has(&ran.stderr, cause);
        assert_has(&ran.stderr, place);
    }
}
