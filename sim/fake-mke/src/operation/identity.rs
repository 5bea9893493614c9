//! `id`: prints the id of the cluster.

use crate::engine::Part;
use crate::fault::Point;
use crate::stage::{Stage, Stop};
use crate::state::STATE;

pub(super) async fn run(stage: &Stage) -> Result<(), Stop> {
    let view = stage.look_as_manager(&[Part::Configs]).await?;
    stage.pass(Point::Checked).await?;
    if view.config(STATE).is_none() {
        return Err(Stop::Fatal(
            "MKE is not installed on this cluster".to_owned(),
        ));
    }
    stage.data(view.swarm.cluster_id);
    Ok(())
}
