//! The nine steps of an operation, in order.

use super::commit::lost_reply;
use super::evaluate::Subject;
use super::evaluate::earlier::EarlierCommits;
use super::fetch::Refetches;
use super::progress::Progress;
use super::run::{End, Run, Setback};
use super::{
    Goal, Operation, Outcome, back_up, commit, evaluate, fetch, gates, lock, planning, preview, read, release,
};

/// Takes a sync, a plan or an edit through its steps. The numbers are those of ARCHITECTURE.md.
pub(crate) async fn take_steps(
    operation: &Operation,
    run: &mut Run<'_>,
    progress: &mut Progress<'_>,
) -> Result<Outcome, End> {
    // 1. Read `/hosts` and the state. ALL STOP ends the operation here.
    let mut reading = read::read_cluster(run, operation).await?;

    let mut subject = match &operation.goal {
        Goal::Sync => {
            // 2. Fetch the commit. If it is deployed already, the sync ends here.
            let resolved = fetch::resolve(run, &reading, Refetches::default()).await?;

            // 3. Evaluate its files into the desired tree.
            let commit = evaluate::read_files(run, &reading, resolved, EarlierCommits::default()).await?;

            // 4. Gate: the hosts have converged, the commit follows the deployed one, and nothing holds it back.
            gates::check_hosts(run, &mut reading, &commit).await?;
            Subject::Commit(Box::new(commit))
        }
        Goal::Edit(edit) => Subject::Edit(edit),
    };

    // A preview plans without the lock. So does a stale saved plan, which only lists its differences.
    if !operation.takes_lock() || reading.outdates_saved_plan() {
        run.receipt.preview = preview::show(run, &reading, &mut subject, progress).await?;
        return Ok(Outcome::Planned);
    }

    // 5. Lock. Each attempt then reads the state again, and repeats the gates.
    let mut lock = lock::acquire(run, &reading, &subject).await?;

    // `Progress` counts the conflicts and lost replies, and ends this loop after `REPLANS_MAX`.
    let result = 'attempts: loop {
        let mut attempt = async {
            lock::repeat_gates(run, &mut reading, &mut subject, &mut lock, progress).await?;

            // 6. Plan: compare the live tree with the desired one, and check the changes.
            let mut checked = planning::plan(run, &reading, &mut subject, progress).await?;
            planning::approve(run, operation, &mut checked, progress).await?;
            // The pauses come last, since git, the comparison and the operator's commands can all be slow.
            gates::check_pauses(run, &reading, &subject).await?;

            // 7. Back up the data that git lacks, within the plan's transaction or ahead of it.
            let commitment =
                back_up::save(run, &mut reading, &subject, &checked, &mut lock, progress).await?;

            // 8. Commit the fenced transactions. The last one sets the version in `/hosts`.
            commit::send(run, &reading, commitment, &mut lock, progress).await
        }
        .await;

        // Nothing is sent again until the cluster has shown the outcome of an unanswered transaction.
        loop {
            attempt = match attempt {
                Ok(()) => break 'attempts Ok(()),
                Err(Setback::End(end)) => break 'attempts Err(end),
                Err(Setback::Replan) => continue 'attempts,
                Err(Setback::ReplyLost) => {
                    lost_reply::read_after_barrier(run, &mut reading, &mut lock, progress).await
                }
                Err(Setback::SessionLost) => {
                    lost_reply::read_on_new_session(run, &mut reading, &mut lock, progress).await
                }
            };
        }
    };

    // 9. Release the lock, unless the last transaction has done so.
    if let Err(end) = result {
        release::release(run, &reading, lock, &end, progress).await;
        return Err(end);
    }
    commit::report_applied(run, &reading, progress).await;
    Ok(Outcome::Applied)
}
