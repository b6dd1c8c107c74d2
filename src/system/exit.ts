/** Synchronous work before the process exits. One listener serves all members. */

const hooks = new Set<() => void>()

function runHooks(): void {
  for (const run of hooks) run()
}

/** Returns a function that removes the hook. */
export function onExit(run: () => void): () => void {
  if (hooks.size === 0) process.on('exit', runHooks)
  hooks.add(run)
  return () => {
    hooks.delete(run)
    if (hooks.size === 0) process.off('exit', runHooks)
  }
}
