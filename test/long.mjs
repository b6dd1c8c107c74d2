// The output of `npm run long`.
console.log(`The long tests have moved:

  larger numbers   SCALE=10 npm test -- PART...
                   campaign.release, churn, fuzz/, large-leaves.release, many-joins, many-members,
                   many-restarts, theory, serf/isolation, serf/leave, serf/main-thread-stall
  measurements     npm run bench -- --only SECTION,...
                   accuracy, lifeguard, mass-join, reality, sizes, starts
  soak tests       npm run stress -- --only SCENARIO,... --for DURATION
                   calls, commands, crowd, fuzz, simulated

See docs/testing-folkmoot.md.`)
