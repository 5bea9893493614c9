//! The clock of a fleet that serves real sockets.

use std::time::Duration;

use fleet::listener::{Pace, Simulation, TICK};
use tokio::time::Instant;

/// Sleeps in the simulation. Returns the elapsed simulated time and real time.
async fn sleep(simulation: &Simulation, time: Duration) -> (Duration, Duration) {
    let start = Instant::now();
    let inside = simulation.run(async move {
        // Under load, the clock lags by any amount. The second tick from now is later than `start`.
        for _ in 0..2 {
            tokio::time::sleep(TICK).await;
        }
        let start = Instant::now();
        tokio::time::sleep(time).await;
        start.elapsed()
    });
    (inside.await.unwrap(), start.elapsed())
}

#[tokio::test]
async fn a_clock_jumps_only_while_a_client_waits_for_a_host() {
    let simulation = Simulation::start(Pace::Instant).await.unwrap();
    let day = Duration::from_secs(86_400);

    let waiting = simulation.wait_for_host();
    let (inside, outside) = sleep(&simulation, day).await;
    assert!(inside >= day && outside < Duration::from_secs(60));

    let input = simulation.input().unwrap();
    input.set(true);
    let short = Duration::from_millis(300);
    let (_, outside) = sleep(&simulation, short).await;
    assert!(outside >= short, "{outside:?}");

    input.set(false);
    let (inside, _) = sleep(&simulation, day).await;
    assert!(inside >= day);

    drop(waiting);
    let (_, outside) = sleep(&simulation, short).await;
    assert!(outside >= short, "{outside:?}");
}

#[tokio::test]
async fn run_at_once_skips_waits_at_any_pace() {
    for pace in [Pace::Real, Pace::Scaled(2), Pace::Instant] {
        let simulation = Simulation::start(pace).await.unwrap();
        let start = Instant::now();
        let day = Duration::from_secs(86_400);

        let inside = simulation.run_at_once(async move {
            let start = Instant::now();
            tokio::time::sleep(day).await;
            start.elapsed()
        });

        assert!(inside.await.unwrap() >= day);
        assert!(start.elapsed() < Duration::from_secs(60));
        let short = Duration::from_millis(200);
        let (_, outside) = sleep(&simulation, short).await;
        assert!(outside >= short / 2, "{pace:?}: {outside:?}");
    }
}

#[tokio::test]
async fn a_stall_does_not_advance_the_clock_of_work_that_runs_at_once() {
    for pace in [Pace::Real, Pace::Scaled(60), Pace::Instant] {
        let simulation = Simulation::start(pace).await.unwrap();

        let inside = simulation.run_at_once(async {
            let start = Instant::now();
            let stall = tokio::task::spawn_blocking(|| std::thread::sleep(20 * TICK));
            stall.await.unwrap();
            start.elapsed()
        });

        assert_eq!(inside.await.unwrap(), Duration::ZERO, "{pace:?}");
    }
}

#[tokio::test]
async fn a_scaled_clock_does_not_scale_the_time_that_hosts_compute() {
    let outside = Instant::now();
    let simulation = Simulation::start(Pace::Scaled(1000)).await.unwrap();

    let inside = simulation.run(async {
        let start = Instant::now();
        for _ in 0..20 {
            std::thread::sleep(TICK);
            tokio::task::yield_now().await;
        }
        start.elapsed()
    });

    // The first tick may include a wait from before the work.
    let inside = inside.await.unwrap();
    assert!(inside <= outside.elapsed() + 2 * TICK * 1000, "{inside:?}");
}

#[tokio::test]
async fn scaled_clock_runs_faster_by_its_factor() {
    let simulation = Simulation::start(Pace::Scaled(1000)).await.unwrap();

    let (inside, outside) = sleep(&simulation, Duration::from_secs(300)).await;

    assert!(inside >= Duration::from_secs(300), "{inside:?}");
    assert!(outside >= Duration::from_millis(300), "{outside:?}");
}
