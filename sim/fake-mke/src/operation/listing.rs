//! `images`: lists or pulls the images of the release.

use super::deploy;
use crate::context::{OperationContext, Stop};
use crate::engine::ViewSection;
use crate::fault::Point;

pub(super) async fn run(context: &OperationContext) -> Result<(), Stop> {
    context.pass(Point::Checked).await?;
    if context.flags.has("list") {
        // `--swarm-only` lists the same images, because the fake has no Kubernetes images to omit.
        for image in context.release.images(context.flags.has("enable-windows")) {
            context.data(image);
        }
        return Ok(());
    }
    let view = context.look(&[ViewSection::Images]).await?;
    deploy::provide_images(context, &view).await
}
