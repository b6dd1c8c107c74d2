/** Several processes of a program in `docs/examples/`, in a cluster that also has other kinds of members. */
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { checkout } from '../../../support/checkout.ts'
import { eventually } from '../../../support/eventually.ts'
import { freshIp } from '../../../support/networks/addresses.ts'
import { freeze, kill, killAtExit } from '../../../support/processes/child-process.ts'
import { inNamespace, type NetworkNamespace, type Scope } from '../../../support/processes/namespaces.ts'
import type { Running } from '../../../support/processes/serf-agent.ts'
import { IS_CI } from '../../../support/scale.ts'
import { type BystanderOptions, startBystanders } from './bystanders.ts'

const HTTP_PORT = 3_001
const CLUSTER_PORT = 7_951

export class Instance {
  readonly name: string
  readonly url: string
  /** The output of all its processes so far. */
  output = ''
  readonly #spawn: () => ChildProcess
  #child: ChildProcess | undefined

  constructor(name: string, ip: string, spawnProcess: () => ChildProcess) {
    this.name = name
    this.url = `http://${ip}:${HTTP_PORT}`
    this.#spawn = spawnProcess
  }

  async start(): Promise<void> {
    const from = this.output.length
    const child = this.#spawn()
    killAtExit(child)
    this.#child = child
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => {
        this.output += text
      })
    }
    const isReady = () => this.output.includes(`${this.name} is ready`, from)
    await eventually(() => `${this.name} is ready: ${this.output}`, isReady, { every: 10 })
  }

  /** A graceful stop, after which the process must exit by itself. */
  async stop(): Promise<void> {
    assert.ok(this.#child?.kill('SIGTERM'), this.output)
    const [status] = await once(this.#child ?? assert.fail(), 'close')
    assert.equal(status, 0, this.output)
  }

  /** Stops the whole process. Resolves to a function that lets it go on. */
  async pause(): Promise<() => void> {
    const child = this.#child ?? assert.fail()
    await freeze(child)
    return () => child.kill('SIGCONT')
  }

  async kill(): Promise<void> {
    if (this.#child !== undefined) await kill(this.#child)
  }
}

export interface InstanceOptions {
  /** Default 3. */
  count?: number
  /** The program of each instance, without its extension, if the example has several. */
  programs?: readonly string[]
  /** The program, if it is a recipe instead of a file. */
  code?: string
  /** Another program for the last instance, such as that of the previous release. */
  lastCode?: string | undefined
  access?: BystanderOptions['access']
  /** Default true. */
  hasBystanders?: boolean
  env?: Record<string, string>
  /** One for each instance. Default: loopback addresses. */
  namespaces?: readonly NetworkNamespace[]
}

/** Starts the instances one after the other. The bystanders join after the first, and before the others. */
export async function startCluster(
  t: Scope,
  example: string,
  options: InstanceOptions = {},
): Promise<{ instances: Instance[]; bystanders: Running[] }> {
  const { programs, count = programs?.length ?? 3, code, lastCode, env, namespaces } = options
  const { access, hasBystanders = true } = options
  // Below `dist/` the name `folkmoot` resolves to the compiled sources, elsewhere to the faster `lib/`.
  const cwd = mkdtempSync(join(checkout, 'dist', 'examples-'))
  const examples = join(checkout, 'docs', 'examples')
  if (!IS_CI) cpSync(examples, cwd, { recursive: true })
  const fileOf = (program: string) => join(IS_CI && code === undefined ? examples : cwd, `${program}.mjs`)
  if (code !== undefined) writeFileSync(fileOf(example), code)
  const lastProgram = join(cwd, 'last.mjs')
  if (lastCode !== undefined) writeFileSync(lastProgram, lastCode)
  const ips = namespaces?.map(({ ip }) => ip) ?? Array.from({ length: count }, () => freshIp())
  const seeds = ips.map((ip) => `${ip}:${CLUSTER_PORT}`)
  const instances = ips.map((HOST, i) => {
    const program = programs?.[i] ?? example
    const NAME = `${program}-${i + 1}`
    const variables = {
      NAME,
      HOST,
      BIND: seeds[i],
      SEEDS: seeds.join(),
      PORT: `${HTTP_PORT}`,
      CLUSTER_PORT: `${CLUSTER_PORT}`,
    }
    const file = i === ips.length - 1 && lastCode !== undefined ? lastProgram : fileOf(program)
    const [command, ...args] = [...inNamespace(namespaces?.[i].namespace), process.execPath, file]
    return new Instance(NAME, HOST, () =>
      spawn(command, args, { cwd, env: { ...process.env, ...variables, ...env } }),
    )
  })
  t.after(async () => {
    await Promise.all(instances.map((instance) => instance.kill()))
    rmSync(cwd, { recursive: true, force: true })
  })
  const [first, ...others] = instances
  await first.start()
  const bystanders = hasBystanders
    ? await startBystanders(t, seeds[0], { access, host: namespaces?.at(-1) })
    : []
  for (const instance of others) await instance.start()
  return { instances, bystanders }
}

/** The same for a test that leaves the bystanders alone. */
export async function startInstances(
  t: Scope,
  example: string,
  options?: InstanceOptions,
): Promise<Instance[]> {
  return (await startCluster(t, example, options)).instances
}

/** Calls `step` again and again until `work` is done, and at least once. */
export async function repeatDuring(
  work: () => Promise<unknown>,
  step: () => Promise<unknown>,
): Promise<void> {
  let isDone = false
  const repeat = async () => {
    do await step()
    while (!isDone)
  }
  const done = work().finally(() => {
    isDone = true
  })
  for (const result of await Promise.allSettled([done, repeat()]))
    if (result.status === 'rejected') throw result.reason
}

/** Restarts each instance in turn. `step` is the traffic meanwhile, through the other instances. */
export async function rollingRestart(
  instances: readonly Instance[],
  step: (others: Instance[]) => Promise<unknown>,
): Promise<void> {
  for (const instance of instances) {
    const others = instances.filter((other) => other !== instance)
    await repeatDuring(
      () => instance.stop().then(() => instance.start()),
      () => step(others),
    )
  }
}

/** No instance has logged a problem. The first one may have waited for its seeds, which start after it. */
export function assertQuiet(instances: readonly Instance[]): void {
  for (const { output } of instances)
    assert.doesNotMatch(output.replace(/.*no other member answers yet.*/, ''), /Warning|Error|deadline/)
}

/** The body of a response, which must have the status 200. */
export async function http(method: string, url: string, requestBody: string | null = null): Promise<string> {
  const response = await fetch(url, { method, body: requestBody })
  const body = await response.text()
  assert.equal(response.status, 200, `${method} ${url}: ${body}`)
  return body
}

/** Sends a value as JSON. The response must have the status 200. */
export async function put(url: string, value: object): Promise<void> {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(url, { method: 'PUT', headers, body: JSON.stringify(value) })
  assert.equal(response.status, 200, await response.text())
}

export const skip = process.platform !== 'linux' && 'needs signals and several loopback addresses'
