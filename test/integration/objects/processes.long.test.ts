/** The campaign with real processes, for what the simulator lacks: a member that several processes share. */
import assert from 'node:assert/strict'
import { type ChildProcess, fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { SeededRandom } from '../../../src/util/random.ts'
import { eventually } from '../../support/eventually.ts'
import { folderOf, LOAD_TOLERANT } from '../../support/local.ts'
import { Judge } from '../../support/objects/judge.ts'
import { kindOf, sleep } from '../../support/objects/lists.ts'
import { Calls, freeze, kill, killAtExit } from '../../support/processes/child-process.ts'
import { SEED } from '../../support/scale.ts'
import type { ObjectFunctions } from './program.ts'

const CALLS_PER_PROCESS = 1_000_000

interface Instance {
  readonly id: string
  readonly member: string
  readonly calls: Calls<ObjectFunctions>
  readonly child: ChildProcess
}

class Deployment {
  readonly judge = new Judge()
  /** Oldest first. */
  readonly running: Instance[] = []
  readonly #t: TestContext
  readonly #folder: string
  readonly #share: string
  readonly #key = randomBytes(32)
  readonly #addresses = new Map<string, string>()
  #started = 0
  #judgedEvents = 0

  constructor(t: TestContext) {
    this.#t = t
    this.#folder = folderOf(t)
    this.#share = folderOf(t, 'share-')
    writeFileSync(join(this.#folder, 'history'), '')
  }

  get shared(): Instance[] {
    return this.running.filter(({ member }) => member === 'shared')
  }

  async start(isShared: boolean): Promise<void> {
    const number = ++this.#started
    const member = isShared ? 'shared' : `single-${number}`
    const child = fork(new URL('./program.js', import.meta.url), { serialization: 'advanced' })
    killAtExit(child)
    this.#t.after(() => kill(child))
    const id = `${member} ${number}`
    const calls = new Calls<ObjectFunctions>(child, id)
    await calls.ready
    const others = this.running.filter((one) => one.member !== member)
    const address = await calls.call('start', id, number * CALLS_PER_PROCESS, this.#folder, {
      ...LOAD_TOLERANT,
      nodeName: member,
      bind: '127.0.0.1:0',
      threads: 'one',
      encryptionKeys: [this.#key],
      leavePropagateDelay: 100,
      seeds: others.flatMap((one) => this.#addresses.get(one.member) ?? []),
      share: isShared ? this.#share : undefined,
    })
    this.#addresses.set(member, address)
    this.running.push({ id, member, calls, child })
  }

  async drain(instance: Instance): Promise<void> {
    assert.equal(await instance.calls.call('drain'), 'done')
    await this.remove(instance)
  }

  /**
   * When all stop at once, a process can end while its link to another one is still opening. That one then
   * reports `undelivered`, which is about published messages. Unsaved objects or a late drain take precedence.
   */
  async drainAll(): Promise<void> {
    const drains = [...this.running].map(async (instance) => {
      assert.match(await instance.calls.call('drain'), /^(done|undelivered)$/)
      await this.remove(instance)
    })
    await Promise.all(drains)
  }

  async remove(instance: Instance): Promise<void> {
    this.running.splice(this.running.indexOf(instance), 1)
    await kill(instance.child)
  }

  /** Passes the new events of the history to the judge. */
  judgeHistory(): void {
    const lines = readFileSync(join(this.#folder, 'history'), 'utf8').split('\n').slice(0, -1)
    for (const line of lines.slice(this.#judgedEvents)) {
      const [method, ...args] = JSON.parse(line)
      Reflect.apply(Reflect.get(this.judge, method), this.judge, args)
    }
    this.#judgedEvents = lines.length
    this.judge.throwIfBroken()
  }

  /** Waits until all list each other, and further calls have succeeded. */
  async settle(): Promise<void> {
    for (const { id, calls } of this.running) {
      const listsAll = async () =>
        (await calls.call('holders')).every((count) => count === this.running.length)
      await eventually(`${id} lists all holders`, listsAll, { every: 100 })
    }
    this.judgeHistory()
    const wanted = (this.judge.counts.confirmed ?? 0) + 50
    const hasProgressed = (): boolean => {
      this.judgeHistory()
      return this.judge.counts.confirmed >= wanted
    }
    await eventually('calls succeed', hasProgressed, { every: 100 })
  }

  async audit(): Promise<void> {
    await this.settle()
    const judgeLists = this.judge.beginAudit()
    judgeLists(new Map(await this.running[0].calls.call('read')))
  }
}

/** A process that has just started is not the host of the share. */
async function startGuest(deployment: Deployment): Promise<Instance> {
  await deployment.start(true)
  await deployment.settle()
  return deployment.running[deployment.running.length - 1]
}

/** Returns the keys that are open in the other processes. */
async function crash(deployment: Deployment, victim: Instance): Promise<string[]> {
  const { judge } = deployment
  await freeze(victim.child)
  deployment.judgeHistory()
  judge.onCrash(victim.id)
  judge.mayFail = true
  await deployment.remove(victim)
  return deployment.running.flatMap(({ id }) => judge.keysOf(id))
}

const EPISODES: Readonly<Record<string, (deployment: Deployment) => Promise<void>>> = {
  async 'the processes of the share are replaced, and with them its host'(deployment) {
    for (const old of deployment.shared) {
      await deployment.drain(old)
      await deployment.start(true)
    }
  },
  async 'the single member is replaced'(deployment) {
    const [old] = deployment.running.filter(({ member }) => member !== 'shared')
    await deployment.start(false)
    await deployment.drain(old)
  },
  async 'a process of the share is frozen'(deployment) {
    const guest = await startGuest(deployment)
    await freeze(guest.child)
    // The duration is the fault: it exceeds the pause after which a holder must agree again.
    await sleep(2_000)
    guest.child.kill('SIGCONT')
    await deployment.drain(guest)
  },
  async 'a process of the share crashes'(deployment) {
    const { judge } = deployment
    const victim = await startGuest(deployment)
    const held = await crash(deployment, victim)
    await deployment.settle()
    judge.mayFail = false
    judge.excuseLosses(
      ({ key, process }) => held.includes(key) || (kindOf(key) === 'saved' && process !== victim.id),
    )
  },
  /**
   * The share has two processes between episodes, so the older one is its host. Until the other has taken over,
   * its keys can open twice, and its kept states must win.
   */
  async 'the host of the share crashes'(deployment) {
    const { judge } = deployment
    const held = await crash(deployment, deployment.shared[0])
    const survivors = new Set(
      judge.confirmed.filter(({ key }) => held.includes(key) && kindOf(key) === 'kept'),
    )
    judge.maySplit = true
    await deployment.settle()
    await deployment.start(true)
    await deployment.settle()
    judge.endSplit()
    judge.mayFail = false
    judge.excuseLosses((call) => survivors.has(call))
  },
}

test('keeps the guarantees of objects in a share, beside a single member', async (t) => {
  const deployment = new Deployment(t)
  const random = new SeededRandom(SEED)
  for (const isShared of [false, true, true]) await deployment.start(isShared)
  await deployment.audit()
  for (const names = Object.keys(EPISODES); names.length > 0; ) {
    const [name] = names.splice(random.below(names.length), 1)
    t.diagnostic(name)
    await EPISODES[name](deployment)
    await deployment.audit()
  }
  await deployment.drainAll()
  deployment.judgeHistory()
  deployment.judge.end()
  t.diagnostic(JSON.stringify(deployment.judge.counts))
})
