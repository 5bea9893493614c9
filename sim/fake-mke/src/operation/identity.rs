//! `id`: prints the id of the cluster.

use crate::context::{OperationContext, Stop};
use crate::engine::ViewSection;
use crate::fault::Point;
use crate::state::STATE;

pub(super) async fn run(context: &OperationContext) -> Result<(), Stop> {
    let view = context.look_as_manager(&[ViewSection::Configs]).await?;
    context.pass(Point::Checked).await?;
    if view.config(STATE).is_none() {
        return Err(Stop::Fatal(
            "MKE is not installed on this cluster".to_owned(),
        ));
    }
    context.data(view.swarm.cluster_id);
    Ok(())
}
