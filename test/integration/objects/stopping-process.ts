/** Starts `stopping-program.ts`, and collects what it prints. */
import type { TestContext } from 'node:test'
import { startInstance } from './instance.ts'
import type { StoppingFunctions } from './stopping-program.ts'

const PROGRAM = new URL('./stopping-program.js', import.meta.url)

export async function startProcess(t: TestContext, seeds: string[] = [], execArgv: string[] = []) {
  const { child, calls, output, ...instance } = await startInstance<StoppingFunctions>(t, PROGRAM, execArgv)
  const ended = instance.ended.then((status) => ({
    status,
    closed: output.stdout.match(/^closed /gm)?.length ?? 0,
    stderr: output.stderr,
  }))
  return { child, calls, ended, address: await calls.call('start', seeds) }
}
