//! The catalogue of images that registries serve.

use fleet::engine::registry::image_of_mke;

#[test]
fn mke_images_are_recognised_by_the_last_path_component() {
    assert!(image_of_mke("mirantis/ucp-agent", "3.8.8").is_some());
    assert!(image_of_mke("a/b/ucp", "3.9.0-rc1").is_some());
    assert!(image_of_mke("mirantis/ucp", "latest").is_none());
    assert!(image_of_mke("mirantis/other", "3.8.8").is_none());
}
