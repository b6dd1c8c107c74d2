/** What happens to the service of the campaign, and what each fault may cost. */
import type { SimulatedProcess } from 'folkmoot/simulator'
import type { ConfirmedCall } from '../../support/objects/judge.ts'
import { kindOf } from '../../support/objects/lists.ts'
import { LEDGER_KEYS, LOG_KEYS, TIMER_KEYS } from './logs.ts'
import type { Service } from './service.ts'
import { SimulatedShare } from './share/share.ts'

/** A split that ends before a copy stops being young. */
const SHORT_SPLIT_MS = 55_000

type Calls = (call: ConfirmedCall) => boolean

interface Fault {
  /** The processes whose unsaved states it may lose. */
  readonly losers?: readonly string[]
  readonly maySplit?: boolean
  /** The loser that crashes, while the others are only cut off. */
  readonly crashed?: string
  /** These calls survive in any case. */
  readonly survives?: Calls
  /** These may be lost also if no key of theirs was open twice. */
  readonly mayBeLost?: Calls
}

const isStored = (key: string): boolean => kindOf(key) === 'stored'
const isInMemory = (key: string): boolean => kindOf(key) === 'kept' || kindOf(key) === 'plain'

function callsIn(lists: ReadonlyMap<string, readonly number[]>): Calls {
  const copy = new Map(lists)
  return ({ id, key }) => copy.get(key)?.includes(id) === true
}

/** Runs a fault that may fail calls. */
async function withFault(service: Service, fault: Fault, play: () => Promise<void>): Promise<void> {
  const { losers = [], maySplit = false, crashed, survives = () => false, mayBeLost = () => false } = fault
  const { judge, sim, logs, lastId, pendingIds } = service
  const startedAt = sim.now
  const wasInDatabase = callsIn(service.database)
  const wasSaved: Calls = (call) => isStored(call.key) || wasInDatabase(call)
  const ended = crashed === undefined ? losers : [crashed]
  const others = service.holders.map((node) => service.idOf(node)).filter((id) => !ended.includes(id))
  const heldByOthers = new Set(others.flatMap((id) => judge.keysOf(id)))
  // The keys that may have a copy on both sides. Nobody sees where a plain object opens.
  const contested = new Set([...losers.flatMap((id) => judge.keysOf(id)), ...LOG_KEYS])
  service.onOpen = (process, key, hasState) => {
    if (losers.includes(process) || (kindOf(key) === 'kept' && !hasState)) contested.add(key)
  }
  judge.mayFail = true
  judge.maySplit = maySplit
  logs.mayLose = losers.length > 0
  await play()
  await sim.until(() => sim.isOneView)
  const isShort = sim.now - startedAt < SHORT_SPLIT_MS
  await sim.advance('8s')
  const lastIdOfFault = service.lastId
  await service.finishCalls()
  judge.endSplit()
  judge.mayFail = false
  if (losers.length === 0) return
  judge.excuseAlarms(isInMemory)
  // A state in memory ends with the process that holds it, whoever has changed it before.
  const isOutsideLosers: Calls = (call) =>
    call.id > lastId || (kindOf(call.key) === 'saved' && !losers.includes(call.process))
  if (!maySplit)
    return judge.excuseLosses((call) => wasSaved(call) || isOutsideLosers(call) || heldByOthers.has(call.key))
  judge.count(isShort ? 'short split' : 'long split')
  const outlastsCrash = (key: string): boolean => crashed === undefined || heldByOthers.has(key)
  const wasKept: Calls = ({ id, key }) =>
    isInMemory(key) && outlastsCrash(key) && id <= lastId && !pendingIds.includes(id)
  judge.excuseLosses(
    (call) =>
      call.id > lastIdOfFault ||
      wasSaved(call) ||
      survives(call) ||
      (isShort && wasKept(call)) ||
      (isOutsideLosers(call) && !mayBeLost(call) && !contested.has(call.key)),
  )
}

async function replace(
  service: Service,
  nodes: readonly SimulatedProcess[],
  isInPlace = false,
): Promise<void> {
  if (!isInPlace) await service.sim.start(nodes.length)
  await service.sim.advance(service.random.below(1_000))
  await service.stop(nodes)
  if (isInPlace) for (const node of nodes) await node.restart()
}

/** Holders start and stop beside a fault that no member notices. Nothing opens twice, and nothing is lost. */
async function deployBeside(service: Service, sick: readonly SimulatedProcess[]): Promise<void> {
  const { sim, random, holders } = service
  const old = holders.filter((node) => !sick.includes(node)).slice(0, 1 + random.below(3))
  await sim.advance(random.below(7_000))
  for (const group of random.next() < 0.5 ? [old] : [old.slice(0, 1), old.slice(1, 2)])
    if (group.length > 0) await replace(service, group)
}

async function hang(service: Service, node: SimulatedProcess): Promise<void> {
  const { sim, judge, random } = service
  await withFault(service, {}, async () => {
    node.block()
    if (random.next() < 0.5) {
      // The gateway notices a silence only when it has sent something.
      service.callEachKey()
      await sim.advance('8s')
      const healthy = service.holders.filter((other) => other !== node)
      const keys = healthy.flatMap((other) => judge.keysOf(service.idOf(other)))
      await service.read(keys, 'a hung holder harms only its own keys', '5s')
      const stored = LOG_KEYS.filter(isStored)
      await service.read(stored, 'the stored keys of a hung holder are served elsewhere', '2s')
    }
    await deployBeside(service, [node])
    node.unblock()
  })
}

async function untilFailed({ sim }: Service, { name }: SimulatedProcess): Promise<void> {
  await sim.until(() => sim.nodes[1].cluster.member(name)?.status === 'failed')
}

/** The others open and save the keys of a frozen holder. Whatever they have begun to save before its return survives. */
async function freeze(
  service: Service,
  meanwhile: (others: SimulatedProcess[]) => Promise<void>,
  afterwards: () => Promise<void>,
): Promise<void> {
  const { sim, random } = service
  const [node] = service.pick(1)
  let isSaved: Calls = () => false
  const fault: Fault = { losers: [service.idOf(node)], maySplit: true, survives: (call) => isSaved(call) }
  await withFault(service, fault, async () => {
    node.pause()
    await untilFailed(service, node)
    // Keys without a storage wait for it at first.
    await sim.advance(17_000 + random.below(2_000))
    await meanwhile(service.holders.filter((other) => other !== node))
    isSaved = callsIn(service.saves)
    node.resume()
    await afterwards()
    service.isQuiet = false
  })
}

/** Only the calls of the stored kind may fail. */
async function withSickStorage(service: Service, play: () => Promise<void>): Promise<void> {
  service.logs.isStorageSick = true
  await play()
  await service.sim.advance('3s')
  await service.finishCalls()
  service.logs.isStorageSick = false
}

/** A share of three holders joins the service for one episode. Its processes stop together or in turn. */
async function withShare(service: Service, play: (share: SimulatedShare) => Promise<void>): Promise<void> {
  const { sim, random } = service
  const share = new SimulatedShare(sim, random.fork())
  for (let i = 0; i < 3; i++) await share.attach()
  await sim.advance(1_000 + random.below(2_000))
  await play(share)
  await service.audit()
  if (random.next() < 0.5) await service.stop(share.processes)
  else for (const node of share.processes) await service.stop([node])
}

export const EPISODES: Readonly<Record<string, (service: Service) => Promise<void>>> = {
  async deploy(service) {
    const old = service.pick(service.holders.length)
    const groupSize = Math.ceil(old.length / 3)
    while (old.length > 0) await replace(service, old.splice(0, groupSize), service.random.next() < 0.5)
  },
  async scaling(service) {
    const { sim, random } = service
    const count = 1 + random.below(3)
    const added = await sim.start(count, { ready: random.next() < 0.5 })
    await sim.advance(random.below(500))
    await sim.settled(Promise.all(added.map(({ cluster }) => cluster.setReady())))
    await sim.advance(random.below(3_000))
    await service.stop(service.pick(count))
  },
  /** A new instance cannot learn what the blocked ones hold. */
  async blocked(service) {
    const { sim, random } = service
    const blocked = random.next() < 0.5 ? service.holders : service.pick(1)
    for (const node of blocked) node.block()
    await sim.start(1)
    await sim.advance(2_000 + random.below(2_500))
    for (const node of blocked) node.unblock()
    await sim.advance('3s')
    await service.stop(service.pick(1))
  },
  hung: (service) => hang(service, service.pick(1)[0]),
  async 'broken pair'(service) {
    const [a, b] = service.pick(2)
    await withFault(service, {}, async () => {
      service.sim.cut(a, b)
      service.sim.cut(b, a)
      await deployBeside(service, [a, b])
      service.sim.heal()
    })
  },
  /** The views differ for longer, and change again before a hand-over has ended. */
  async 'broken links'(service) {
    const { sim, random } = service
    const { weather } = sim
    await withFault(service, {}, async () => {
      sim.weather = { ...weather, breaks: 0.05 }
      const changes: Promise<unknown>[] = []
      for (let change = 0; change < 25; change++) {
        const [{ cluster }] = service.pick(1)
        const isReady = cluster.localMember().tags.starting === undefined
        changes.push(cluster.setTags(isReady ? { starting: 'true' } : {}))
        await sim.advance(random.below(400))
      }
      sim.weather = weather
      await sim.settled(
        Promise.all([...changes, ...service.holders.map(({ cluster }) => cluster.setTags({}))]),
      )
    })
  },
  async crash(service) {
    const [node] = service.pick(1)
    service.logs.mustRepeat = true
    service.callEachKey()
    await service.sim.advance(service.random.below(100))
    await withFault(service, { losers: [service.idOf(node)] }, async () => {
      service.crash(node)
      await service.sim.advance(service.random.below(3_000))
      await node.restart()
    })
    service.logs.mustRepeat = false
  },
  /** An instance finds no seed, and serves its own calls alone. */
  async 'late starter'(service) {
    const { sim, random } = service
    const [node] = service.pick(1)
    await service.stop([node])
    await service.finishCalls()
    const fault: Fault = { losers: [service.nextIdOf(node)], maySplit: true, mayBeLost: () => true }
    await withFault(service, fault, async () => {
      sim.reject({ from: node })
      for (const other of sim.nodes) if (other !== node) sim.cut(other, node, 'udp')
      await node.restart().catch(() => service.judge.count('started alone'))
      await sim.advance(1_000 + random.below(5_000))
      sim.heal()
      await sim.settled(node.cluster.join([sim.nodes[0].address]))
    })
  },
  /** The newer copies may close, and their holders may be replaced, before the stale ones return. */
  async freeze(service) {
    const { sim, random } = service
    const meanwhile = async (others: SimulatedProcess[]): Promise<void> => {
      if (random.next() < 0.5) await replace(service, others.slice(0, 8))
      await sim.advance('2s')
      service.isQuiet = random.next() < 0.7
      await sim.advance(random.below(6_000))
    }
    await freeze(service, meanwhile, () => sim.advance('3s'))
  },
  /** The holder that has saved does not answer when the frozen one returns, and is asked for its keys. */
  async 'freeze beside a hung holder'(service) {
    const { sim, random } = service
    let hung: SimulatedProcess | undefined
    const meanwhile = async (others: SimulatedProcess[]): Promise<void> => {
      service.isQuiet = true
      await sim.advance('5s')
      hung = others[0]
      hung.block()
      service.isQuiet = false
      await sim.advance(random.below(3_000))
    }
    await freeze(service, meanwhile, async () => {
      await sim.advance(12_000 + random.below(6_000))
      hung?.unblock()
    })
  },
  /** A short partition can end before the minority has noticed it. Both sides reach the storage. */
  async partition(service) {
    const { sim, random, logs } = service
    const minority = service.pick(1 + random.below(Math.floor((service.holders.length - 1) / 2)))
    const losers = minority.map((node) => service.idOf(node))
    // Both sides can save a key, so only the states in memory show which copy has won.
    const mayBeLost: Calls = ({ key, process }) => kindOf(key) !== 'kept' || losers.includes(process)
    await withFault(service, { losers, maySplit: true, mayBeLost }, async () => {
      logs.storage.responseLoss = random.next() < 0.5 ? 0.2 : 0
      sim.partition(minority)
      await untilFailed(service, minority[0])
      await sim.advance(random.next() < 0.5 ? random.below(1_500) : '28s')
      sim.heal()
      logs.storage.responseLoss = 0
    })
  },
  /** Both sides of a partition keep calling the same few stored keys. */
  async 'two writers'(service) {
    const { sim, random, logs } = service
    const minority = service.pick(Math.floor(service.holders.length / 2))
    const losers = minority.map((node) => service.idOf(node))
    const { delay } = logs.storage
    await withFault(service, { losers, maySplit: true, mayBeLost: () => true }, async () => {
      service.isQuiet = true
      sim.partition(minority)
      await untilFailed(service, minority[0])
      await sim.advance('8s')
      service.hotKeys = [LOG_KEYS, TIMER_KEYS, LEDGER_KEYS].flatMap((keys) => keys.find(isStored) ?? [])
      service.isQuiet = false
      logs.storage.delay = 20 + random.below(80)
      for (const responseLoss of [0.2, 0]) {
        logs.storage.responseLoss = responseLoss
        await sim.advance('10s')
      }
      logs.storage.delay = delay
      service.hotKeys = undefined
      sim.heal()
    })
  },
  /** Each process is replaced, so the member is handed over at least once. No call fails. */
  async 'share deploy'(service) {
    await withShare(service, async (share) => {
      for (const node of share.processes) {
        await share.attach()
        await service.sim.advance(service.random.below(1_000))
        await service.stop([node])
      }
    })
  },
  /** The other processes of the share keep their states, also if the member fails before one takes over. */
  async 'share crash'(service) {
    const { sim, judge, random } = service
    await withShare(service, async (share) => {
      const [host, attached] = share.processes
      const node = random.next() < 0.7 ? host : attached
      judge.count(node === host ? 'crash of a host process' : 'crash of an attached process')
      share.takeOverMs = random.below(2_500)
      const crashed = service.idOf(node)
      const losers = node === host ? share.processes.map((one) => service.idOf(one)) : [crashed]
      await withFault(service, { losers, crashed, maySplit: node === host }, async () => {
        service.crash(node)
        await sim.until(() => share.node.isUp)
        await sim.advance(random.below(3_000))
        await share.attach()
      })
    })
  },
  /** The member stays alive, and its other processes serve their keys. */
  async 'hung process of a share'(service) {
    await withShare(service, (share) => hang(service, share.processes[service.random.below(2)]))
  },
  /** No call fails. */
  async 'slow storage'(service) {
    const { storage } = service.logs
    const { delay } = storage
    storage.delay = 200 + service.random.below(600)
    await replace(service, service.pick(1))
    await service.sim.advance('2s')
    storage.delay = delay
  },
  async 'storage down'(service) {
    const { sim, random, logs } = service
    await withSickStorage(service, async () => {
      logs.storage.isDown = true
      await sim.start(1)
      await sim.advance(random.next() < 0.5 ? random.below(4_000) : '17s')
      logs.storage.isDown = false
      await service.stop(service.pick(1))
    })
  },
  async 'lost responses'(service) {
    const { logs } = service
    logs.mustRepeat = true
    await withSickStorage(service, async () => {
      logs.storage.responseLoss = 0.3
      await replace(service, service.pick(1))
      await service.sim.advance('5s')
      logs.storage.responseLoss = 0
    })
    logs.mustRepeat = false
  },
}
