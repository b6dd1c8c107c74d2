#!/usr/bin/env node
/**
 * The command `folkmoot`. From Node 22.8 on, the compiled code is cached for the next call. The
 * rest of the program is loaded after that.
 */
// A namespace import would have only the exports of the Node.js version that builds the package.
import nodeModule from 'node:module'

// The agent takes long to load, and a signal without a listener would end the process.
if (process.argv[2] === 'agent') (await import('../agent/process/signals.ts')).agentSignals.listen()
if ('enableCompileCache' in nodeModule && typeof nodeModule.enableCompileCache === 'function') {
  nodeModule.enableCompileCache()
}
const { run } = await import('./process.ts')
// This sets the status and does not end the process, so that output to a pipe is complete.
process.exitCode = await run(process.argv.slice(2))
