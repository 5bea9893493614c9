//! `images`: lists or pulls the images of the release.

use super::deploy;
use crate::engine::Part;
use crate::fault::Point;
use crate::stage::{Stage, Stop};

pub(super) async fn run(stage: &Stage) -> Result<(), Stop> {
    stage.pass(Point::Checked).await?;
    if stage.flags.has("list") {
        // `--swarm-only` lists the same images, because the fake has no Kubernetes images to omit.
        for image in stage.release.images(stage.flags.has("enable-windows")) {
            stage.data(image);
        }
        return Ok(());
    }
    let view = stage.look(&[Part::Images]).await?;
    deploy::provide_images(stage, &view).await
}
