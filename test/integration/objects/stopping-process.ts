/** Starts `stopping-program.ts`, and collects what it prints. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import type { TestContext } from 'node:test'
import { Calls, kill, killAtExit } from '../../support/processes/child-process.ts'
import type { StoppingFunctions } from './stopping-program.ts'

export async function startProcess(t: TestContext, seeds: string[] = [], execArgv: string[] = []) {
  const child = fork(new URL('./stopping-program.js', import.meta.url), {
    serialization: 'advanced',
    execArgv: [...process.execArgv, ...execArgv],
    silent: true,
  })
  killAtExit(child)
  t.after(() => kill(child))
  const output = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr'] as const)
    child[name]?.setEncoding('utf8').on('data', (text) => (output[name] += text))
  const ended = once(child, 'close').then(([code, signal]) => ({
    status: signal ?? code,
    closed: output.stdout.match(/^closed /gm)?.length ?? 0,
    stderr: output.stderr,
  }))
  const calls = new Calls<StoppingFunctions>(child, 'the child')
  await calls.ready
  return { child, calls, ended, address: await calls.call('start', seeds) }
}
