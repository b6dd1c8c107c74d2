/** A service and its caller in a network namespace, where the recipes can keep their fixed ports. */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import type { TestContext } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { eventually } from '../../../support/eventually.ts'
import { Calls, kill, killAtExit } from '../../../support/processes/child-process.ts'
import { inNamespace, NetworkNamespace, run } from '../../../support/processes/namespaces.ts'
import { FOLKMOOT_KEY, PRODUCTION_ACCESS, type Started } from '../examples/programs.ts'
import { WEBSOCKET_PATHS } from './application.ts'
import type { CallerFunctions } from './caller-program.ts'

export const SEEDS = '127.0.0.1:7000'
export const ENV = { ENVIRONMENT: 'production', FOLKMOOT_KEY, SEEDS }
/** The `concurrency` of the application. */
const JOBS_PER_PROCESS = 4
const DEPLOY_TIMEOUT_MS = 120_000

/** Where the recipes serve HTTP by default. */
export const SERVICE_URL = 'http://127.0.0.1:8080'

interface Stop {
  /** Opens the connections that the stop meets. The default is a WebSocket at `SERVICE_URL`. */
  connect?(instance: Started): Promise<unknown>
  /** The default sends SIGTERM to the process alone. */
  signal?(instance: Started): void
}

export class Deploy {
  readonly namespace: string
  readonly caller: Calls<CallerFunctions>
  #openedWebSockets = 0

  private constructor(t: TestContext, access: ClusterOptions) {
    this.namespace = new NetworkNamespace(t).namespace
    const [execPath, ...execArgv] = [...inNamespace(this.namespace), process.execPath]
    const args = [JSON.stringify({ ...access, bind: SEEDS })]
    const options = { execPath, execArgv, serialization: 'advanced' } as const
    const child = fork(new URL('./caller-program.js', import.meta.url), args, options)
    killAtExit(child)
    t.after(() => kill(child))
    this.caller = new Calls(child, 'caller')
  }

  static async create(t: TestContext, access: ClusterOptions = PRODUCTION_ACCESS): Promise<Deploy> {
    const deploy = new Deploy(t, access)
    await deploy.caller.ready
    return deploy
  }

  blockDirectPort(): void {
    const [ip, ...inside] = inNamespace(this.namespace)
    const chain = 'add chain inet f i { type filter hook input priority 0; }'
    run(ip, [...inside, 'nft', `add table inet f; ${chain}; add rule inet f i tcp dport 7947 drop`])
  }

  openWebSocket(url = SERVICE_URL, path = WEBSOCKET_PATHS.plain): Promise<void> {
    this.#openedWebSockets += 1
    return this.caller.call('openWebSocket', url, path)
  }

  /** The 503 of the model server fails a job, and the tag follows its recovery. It is down again afterwards. */
  async #assertSurvivesOutage(): Promise<void> {
    const { caller } = this
    assert.match(await caller.call('askModel', 'down'), /has responded with 503/)
    await caller.call('setModelUp', true)
    assert.equal(await caller.call('askModel', 'up'), 'an answer')
    await caller.call('setModelUp', false)
  }

  /** No call fails while an instance starts, and while SIGTERM stops it with running jobs and a WebSocket. */
  async assertStartsAndStops(
    start: () => Started,
    { connect = () => this.openWebSocket(), signal = ({ child }) => child.kill('SIGTERM') }: Stop = {},
  ): Promise<void> {
    const { caller } = this
    await caller.call('serveLookups')
    await caller.call('startLoops', 'lookup', 1)
    const instance = start()
    await eventually(instance.output, async () => (await caller.call('countResponders', 'lookup')) === 2)
    await this.#assertSurvivesOutage()
    await connect(instance)
    const jobs = caller.call('runJobs', JOBS_PER_PROCESS)
    await instance.prints(new RegExp(`(a job has started.*){${JOBS_PER_PROCESS}}`, 's'))
    assert.equal(await caller.call('countWebSockets'), this.#openedWebSockets)
    signal(instance)
    await Promise.all([jobs, instance.exits(0)])
    assert.deepEqual(await caller.call('stopLoops'), [])
    assert.match(instance.output(), /the pool is closed/)
    assert.doesNotMatch(instance.output(), /drain: the result/)
    assert.deepEqual(await caller.call('departures'), ['member-leave'])
  }

  /** No job fails while `replace` exchanges all processes, one of which has a WebSocket. Each new one answers. */
  async assertReplaces(processes: number, replace: () => unknown, path?: string): Promise<void> {
    const { caller } = this
    const answered = (count: number) =>
      eventually(
        `${count} processes have answered jobs`,
        async () => {
          const responders = await caller.call('countResponders', 'job')
          return responders >= count && responders
        },
        { within: DEPLOY_TIMEOUT_MS },
      )
    await caller.call('startLoops', 'job', processes * JOBS_PER_PROCESS)
    const before = await answered(processes)
    await this.#assertSurvivesOutage()
    await this.openWebSocket(SERVICE_URL, path)
    await replace()
    await answered(before + processes)
    await eventually('the WebSocket is closed', async () => (await caller.call('countWebSockets')) === 0)
    assert.deepEqual(await caller.call('stopLoops'), [])
  }

  /** The same, while the member stays in the cluster and its keys always have an owner. */
  async assertReloads(processes: number, reload: () => unknown, path?: string): Promise<void> {
    const { caller } = this
    await eventually('a ready process', () => caller.call('isServiceReady'))
    const departures = await caller.call('departures')
    await caller.call('startLoops', 'lookup', 1)
    await this.assertReplaces(processes, reload, path)
    assert.deepEqual(await caller.call('departures'), departures)
  }
}
