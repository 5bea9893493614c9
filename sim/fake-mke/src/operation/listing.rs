//! `images`: lists or pulls the images of the release.

use super::deploy;
use crate::engine::Part;
use crate::fault::Point;
use crate::stage::{Stage, Stop};

pub(super) async fn run(stage: &Stage) -> Result<(), Stop> {
    stage.pass(Point::Checked).await?;
    if stage.flags.has("list") {
        // Swarm alone needs the same: the fake MKE has no Kubernetes to leave out.
        for image in stage.release.images(stage.flags.has("enable-windows")) {
            stage.data(image);
        }
        return Ok(());
    }
    let view = stage.look(&[Part::Images]).await?;
    deploy::provide_images(stage, &view).await
}
