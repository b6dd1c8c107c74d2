/** A program of this folder in a process of its own, whose functions the test calls. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import type { TestContext } from 'node:test'
import type { Cluster } from 'folkmoot'
import { Calls, type Functions, kill, killAtExit } from '../../support/processes/child-process.ts'

/** `ended` resolves with the signal or the exit code, when `output` is complete. */
export async function startInstance<Offered extends Functions>(
  t: TestContext,
  program: URL,
  execArgv: readonly string[] = [],
) {
  const child = fork(program, {
    serialization: 'advanced',
    execArgv: [...process.execArgv, ...execArgv],
    silent: true,
  })
  killAtExit(child)
  t.after(() => kill(child))
  const output = { stdout: '', stderr: '' }
  for (const name of ['stdout', 'stderr'] as const)
    child[name]?.setEncoding('utf8').on('data', (text) => (output[name] += text))
  const ended = once(child, 'close').then(([code, signal]): string | number => signal ?? code)
  const calls = new Calls<Offered>(child, 'the child')
  await calls.ready
  return { child, calls, output, ended }
}

/** The sum of these metrics of objects over all kinds. */
export async function sumOf(cluster: Cluster, ...names: string[]): Promise<number> {
  return (await cluster.metrics())
    .filter(({ name }) => names.some((one) => name === `folkmoot.objects.${one}`))
    .flatMap((metric) => (metric.type === 'histogram' ? [] : metric.values))
    .reduce((sum, { value }) => sum + value, 0)
}

export const keysOf = (count: number, prefix = '방'): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`)

/** The tests are about failures, not about the time that an overloaded machine takes. */
export const PATIENT = { timeout: 120_000 } as const
