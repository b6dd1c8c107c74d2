// The output of `npm run long`.
console.log(`The long tests have moved:

  larger numbers   SCALE=10 npm test -- PART...
                   campaign.release, churn, fuzz/, many-joins, many-restarts, many-members, theory, ...
  measurements     npm run bench -- --only SECTION,...
                   accuracy, lifeguard, mass-join, reality, sizes, starts
  soak tests       npm run stress -- --list

See docs/testing-folkmoot.md.`)
