//! `images`.

use crate::fake_engine::FakeEngine;

#[test]
fn image_list_omits_the_default_registry() {
    let mut engine = FakeEngine::worker();
    engine.image = "docker.io/mirantis/ucp:3.8.8".to_owned();

    let run = engine.run("images --list", &[]);

    assert_eq!(
        run.data(),
        [
            "mirantis/ucp-agent:3.8.8",
            "mirantis/ucp-controller:3.8.8",
            "mirantis/ucp-proxy:3.8.8"
        ]
    );
    assert_eq!((run.status, run.actions), (0, vec![]));
}

#[test]
fn windows_has_more_images() {
    let run = FakeEngine::worker().run("images --list --enable-windows --swarm-only", &[]);

    assert!(run.data().contains(&"mirantis/ucp-agent-win:3.8.8"));
}

#[test]
fn images_are_pulled_without_the_list_flag() {
    let mut engine = FakeEngine::worker();

    let run = engine.run("images", &[]);

    assert_eq!(run.status, 0);
    assert!(engine.view.has_image("mirantis/ucp-proxy:3.8.8"));
    assert_eq!(engine.run("images", &[]).actions, []);
    assert_eq!(engine.run("images --pull always", &[]).actions.len(), 3);
    assert_eq!(engine.run("images --pull perhaps", &[]).status, 1);
}
