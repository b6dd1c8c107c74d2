/** "A transfer between two wallets" as a bank in real processes, through crashes, a deploy and a restart of PostgreSQL. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { SeededRandom } from '../../../src/util/random.ts'
import { eventually } from '../../support/eventually.ts'
import { IS_FULL_MATRIX, SEED } from '../../support/scale.ts'
import { PostgresServer, sql, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import { edit } from './deploys/application.ts'
import { type Instance, repeatDuring, startInstances, skip as withoutLinux } from './examples/instances.ts'
import { programOf } from './pages.ts'

const skip = withoutLinux || WITHOUT_POSTGRES
const RECIPE = programOf('bank.mjs')
const WALLETS = ['민지', '민수', 'ada', 'bob', 'eve', 'joe']
const DEPOSIT_CENTS = 1_000
const CLIENTS = 12
const PAUSE_IN_FAULT_MS = 3_000

const SERVICE = `
  import { createServer } from 'node:http'
  import { json } from 'node:stream/consumers'
  import { Cluster, handleSignals } from 'folkmoot'
  import { postgres } from 'folkmoot/postgres'
  import pg from 'pg'

  const { NAME, HOST, PORT, BIND, SEEDS, DATABASE_URL } = process.env
  const cluster = await Cluster.create({ nodeName: NAME, bind: BIND, seeds: SEEDS.split(','), threads: 'one' })
  const pool = new pg.Pool({ connectionString: DATABASE_URL })
  const { wallets, transfer } = bank(cluster, postgres(pool, { schema: 'folkmoot' }).storage)
  const routes = {
    '/deposit': ({ to }) => wallets.get(to).book('deposit', ${DEPOSIT_CENTS}, Date.now() + 3_600_000),
    '/balance': ({ of }) => wallets.get(of).balance(),
    '/transfer': ({ id, ...order }) => transfer(id, order),
  }
  const server = createServer((request, response) => {
    json(request).then(routes[request.url]).then((result) => response.end(String(result)), () => response.destroy())
  })
  handleSignals(cluster, { server, ended: () => pool.end() })
  server.listen(PORT, HOST, () => console.log(NAME + ' is ready'))`

interface Order {
  id: string
  from: string
  to: string
  cents: number
}

class Bank {
  readonly instances: Instance[]
  readonly database: PostgresServer
  /** The final statuses that the clients have received, for each ID. */
  readonly outcomes = new Map<string, Set<string>>()
  failedRequests = 0
  readonly #orders = new Map<string, Order>()
  readonly #random = new SeededRandom(SEED)

  private constructor(instances: Instance[], database: PostgresServer) {
    this.instances = instances
    this.database = database
  }

  static async open(t: TestContext, recipe: string, count: number): Promise<Bank> {
    const database = await PostgresServer.start(t)
    const options = { code: recipe + SERVICE, count, hasBystanders: IS_FULL_MATRIX }
    const instances = await startInstances(t, 'bank', { ...options, env: { DATABASE_URL: database.url() } })
    const bank = new Bank(instances, database)
    for (const to of WALLETS) await eventually('the deposit', () => bank.#post('/deposit', { to }))
    return bank
  }

  /** The clients send transfers before and during `fault`, and until some more have ended. */
  async serveDuring(fault: () => Promise<unknown>): Promise<void> {
    const progress = () => {
      const wanted = this.outcomes.size + CLIENTS
      return eventually('further transfers', () => this.outcomes.size >= wanted, {
        within: 120_000,
        every: 10,
      })
    }
    let isFaulty = false
    async function play(): Promise<void> {
      await progress()
      isFaulty = true
      await fault()
      isFaulty = false
      await progress()
    }
    const work = play()
    // A fault begins under full load. The seconds of its restarts would only add CPU time.
    const step = async () => {
      await this.#sendOrder()
      if (isFaulty) await sleep(PAUSE_IN_FAULT_MS)
    }
    const client = () => repeatDuring(() => work, step)
    await Promise.all(Array.from({ length: CLIENTS }, client))
  }

  async balances(): Promise<number[]> {
    const read = (of: string) => eventually(`the balance of ${of}`, () => this.#post('/balance', { of }))
    return (await Promise.all(WALLETS.map(read))).map(Number)
  }

  /** Waits until no transfer is pending, and returns the status of each. */
  settled(): Promise<Map<string, string>> {
    const query = `SELECT key, state -> 'transfer' ->> 'status' AS status
      FROM folkmoot.folkmoot_objects WHERE kind = 'transfers'`
    const statuses = async () => {
      const rows = await sql(this.database.url(), query)
      if (rows.some(({ status }) => status === 'pending')) return undefined
      return new Map(rows.map(({ key, status }) => [String(key), String(status)]))
    }
    const output = () => this.instances.map((instance) => instance.output.slice(-2_000)).join()
    return eventually(() => `no transfer is pending: ${output()}`, statuses, { within: 120_000, every: 250 })
  }

  async total(): Promise<number> {
    await this.settled()
    return (await this.balances()).reduce((sum, cents) => sum + cents)
  }

  /** The balances that follow from making each of these transfers once. */
  balancesAfter(ids: string[]): number[] {
    const orders = ids.map((id) => this.#orders.get(id) ?? assert.fail(id))
    const changeOf = (wallet: string, { from, to, cents }: Order) =>
      (to === wallet ? cents : 0) - (from === wallet ? cents : 0)
    return WALLETS.map((wallet) =>
      orders.reduce((sum, order) => sum + changeOf(wallet, order), DEPOSIT_CENTS),
    )
  }

  /** A client repeats a failed request only twice, so some transfers have to end without it. */
  async #sendOrder(): Promise<void> {
    const [from, to] = [this.#pick(WALLETS), this.#pick(WALLETS)]
    const order = { id: `주문 ${this.#orders.size}`, from, to, cents: 1 + this.#random.below(700) }
    this.#orders.set(order.id, order)
    const send = async () => {
      for (let tries = 0; tries < 3; tries++) {
        const status = await this.#post('/transfer', order)
        if (status !== undefined && status !== 'pending')
          return void this.outcomes.set(
            order.id,
            (this.outcomes.get(order.id) ?? new Set<string>()).add(status),
          )
        this.failedRequests += 1
        await sleep(100)
      }
    }
    const repetition = this.#pick(['none', 'none', 'at once', 'afterwards'])
    await Promise.all([send(), repetition === 'at once' && send()])
    if (repetition === 'afterwards') await send()
  }

  #pick<Value>(values: readonly Value[]): Value {
    return values[this.#random.below(values.length)]
  }

  /** Returns undefined if the request has failed. */
  #post(path: string, body: object): Promise<string | undefined> {
    return fetch(this.#pick(this.instances).url + path, { method: 'POST', body: JSON.stringify(body) })
      .then((response) => response.text())
      .catch(() => undefined)
  }
}

const TOTAL_CENTS = WALLETS.length * DEPOSIT_CENTS

async function crash(...instances: Instance[]): Promise<void> {
  await Promise.all(instances.map((instance) => instance.kill()))
  await Promise.all(instances.map((instance) => instance.start()))
}

test('makes each transfer once or not at all, through every fault', { skip }, async (t) => {
  const bank = await Bank.open(t, RECIPE, 3)
  const { instances, database, outcomes } = bank
  for (const instance of instances) await bank.serveDuring(() => crash(instance))
  for (const instance of instances) await bank.serveDuring(() => instance.stop().then(() => instance.start()))
  await bank.serveDuring(() => database.crash().then(() => database.restart()))
  await bank.serveDuring(() => crash(...instances))

  assert.equal(await bank.total(), TOTAL_CENTS)
  const statuses = await bank.settled()
  const idsWith = (wanted: string) => [...statuses.keys()].filter((id) => statuses.get(id) === wanted)
  const balances = await bank.balances()
  assert.deepEqual(balances, bank.balancesAfter(idsWith('done')))
  assert.ok(Math.min(...balances) >= 0, `${balances}`)
  for (const [id, received] of outcomes) assert.deepEqual([...received], [statuses.get(id)], id)

  const counts = {
    done: idsWith('done').length,
    refused: idsWith('refused').length,
    failed: bank.failedRequests,
  }
  t.diagnostic(JSON.stringify({ ...counts, withoutClient: statuses.size - outcomes.size }))
  assert.ok(Math.min(...Object.values(counts)) > 0, 'the run has had each outcome')
})

test('loses money at a crash if the caller makes the two calls itself', { skip }, async (t) => {
  const twoCalls = `const expiresAt = Date.now() + RETENTION_MS
    if (!(await wallets.get(order.from).book(randomUUID(), -order.cents, expiresAt))) return 'refused'
    await wallets.get(order.to).book(randomUUID(), order.cents, expiresAt)
    return 'done'`
  const bank = await Bank.open(t, edit(RECIPE, 'await transfers.get(id).start(order)', twoCalls), 1)
  await bank.serveDuring(async () => undefined)
  assert.equal(await bank.total(), TOTAL_CENTS, 'without a fault, this form is right too')

  // A kill can happen to fall between the transfers of all clients.
  const losesMoney = async () => {
    await bank.serveDuring(() => crash(...bank.instances))
    return (await bank.total()) < TOTAL_CENTS
  }
  await eventually('a loss', losesMoney, { within: 180_000 })
})
