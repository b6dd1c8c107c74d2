/** Starts the instances of `calling-program.ts`. */
import { fork } from 'node:child_process'
import type { TestContext } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { LOAD_TOLERANT } from '../../../support/local.ts'
import { inNamespace } from '../../../support/networks/virtual-network.ts'
import { Calls, kill, killAtExit } from '../../../support/processes/child-process.ts'
import { DEFAULT_LIBRARY } from '../../../support/processes/member-host.ts'
import type { CallingFunctions } from './calling-program.ts'

export interface Instance {
  readonly call: Calls<CallingFunctions>['call']
  kill(): Promise<void>
}

export interface Deployment {
  /** The URL of another build. */
  library?: string
  options: ClusterOptions
  env?: Record<string, string>
  namespace?: string
}

export async function startInstance(
  t: TestContext,
  { library = DEFAULT_LIBRARY, options, env, namespace }: Deployment,
): Promise<Instance> {
  const [execPath, ...execArgv] = [...inNamespace(namespace), process.execPath]
  const program = new URL('./calling-program.js', import.meta.url)
  const child = fork(program, [library], {
    execPath,
    execArgv,
    env: { ...process.env, ...env },
    serialization: 'advanced',
  })
  killAtExit(child)
  t.after(() => kill(child))
  const calls = new Calls<CallingFunctions>(child, String(options.nodeName))
  await calls.ready
  await calls.call('start', { ...LOAD_TOLERANT, ...options })
  return { call: (name, ...args) => calls.call(name, ...args), kill: () => kill(child) }
}

/** Waits until each instance has got a new response from every instance. */
export async function allCallAll(instances: readonly Instance[]): Promise<void> {
  for (const instance of instances) await instance.call('responders', true)
  for (const instance of instances)
    await eventually(
      'all respond',
      async () => (await instance.call('responders', false)) === instances.length,
    )
}
