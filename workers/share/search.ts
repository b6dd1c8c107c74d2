/**
 * Finds the member of a share for this process: attaches to the host process, waits for it, or
 * becomes the host process. `election.ts` decides the last case.
 */
import type { ActorEvents } from '../../src/cluster/environment.ts'
import { ActorExited, BindFailed, ClusterLeft } from '../../src/errors/errors.ts'
import { ShareFailed } from '../../src/errors/share.ts'
import { clearInterval, performance, setInterval, sleep } from '../../src/system/timers.ts'
import { messageOf } from '../../src/util/error-text.ts'
import type { Supervisor } from '../main-thread/supervisor.ts'
import { Election, HEAD_START_MS } from './election.ts'
import { Greeting, type GreetingEvents } from './greeting.ts'
import type { HostConnection } from './host-connection.ts'
import { isAddressInUse } from './local-server.ts'
import { replicaOf } from './member-state.ts'
import { BEAT_INTERVAL_MS, type Claimant, type Rendezvous } from './rendezvous.ts'
import { type Inheritance, PreparedThread, runMember, type SharedMemberSettings } from './take-over.ts'

/** The delay between two polls grows from the first value to the second, plus up to 100% jitter. */
const FIRST_RETRY_MS = 15
const MAX_RETRY_MS = 100
/** The longest time that `create()` waits for a host process that does not respond. */
const CREATE_TIMEOUT_MS = 30_000
/** During a take-over there can be a moment in which no process has a claim. */
const TAKE_OVER_TIMEOUT_MS = 3_000

export interface SearchContext extends Omit<GreetingEvents, 'vacant' | 'prepare' | 'dismiss'> {
  readonly settings: SharedMemberSettings
  readonly rendezvous: Rendezvous
  readonly actorEvents: ActorEvents
  /** Whether `create()` has resolved. From then on the search does not give up. */
  hasStarted(): boolean
  hasLeft(): boolean
  /** This process has become the host process. */
  hosting(supervisor: Supervisor): void
}

export class Search {
  readonly #context: SearchContext
  readonly #election = new Election()
  #inherited: Inheritance | undefined
  #greeting: Greeting | undefined
  #prepared: PreparedThread | undefined
  /** Resolves when all threads that were prepared in vain have exited. */
  #cancelled: Promise<unknown> = Promise.resolve()
  #isStopped = false

  constructor(context: SearchContext) {
    this.#context = context
  }

  /**
   * Resolves after `attached` or `hosting`, or after `stop()`. `successor`: the process that the
   * previous host process has chosen.
   */
  async find(inherited?: Inheritance, successor?: HostConnection['successor']): Promise<void> {
    const { rendezvous } = this.#context
    const startedAt = performance.now()
    this.#inherited = inherited
    // After a crash, the processes that were attached have the member's state.
    if (inherited === undefined ? rendezvous.hasMemberFile : successor === 'other')
      this.#election.yieldUntil(startedAt + HEAD_START_MS)
    const attempt = {
      isChosen: successor === 'you',
      hasSuccessor: successor === 'other',
      mayRetryBind: true,
      startedAt,
    }
    for (let retry = FIRST_RETRY_MS; !this.#isStopped; retry = Math.min(MAX_RETRY_MS, retry * 1.5)) {
      const result = await this.#poll(attempt).catch((error: unknown) => {
        rendezvous.release()
        throw error
      })
      if (result === 'found') return
      if (result === 'later') await sleep(retry * (1 + Math.random()))
    }
  }

  /** Tells the host process the new tags of a waiting process. */
  onTagsChanged(): void {
    this.#greeting?.repeat()
  }

  /** Ends the search. Resolves when a prepared thread has exited. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#greeting?.abort()
    if (this.#prepared !== undefined) this.#dismiss()
    await this.#cancelled
  }

  async #poll(attempt: Attempt): Promise<'found' | 'again' | 'later'> {
    const { rendezvous, hasStarted, hasLeft } = this.#context
    const others = await rendezvous.others()
    for (const other of others) if (other.isServing && (await this.#greet(other))) return 'found'
    if (this.#isStopped) return 'again'
    if (hasLeft()) {
      const isTakeOver = attempt.hasSuccessor && performance.now() - attempt.startedAt < TAKE_OVER_TIMEOUT_MS
      if (others.length === 0 && !isTakeOver) throw new ClusterLeft('share')
      rendezvous.release()
      return 'later'
    }
    const now = performance.now()
    if (!hasStarted() && now - attempt.startedAt > CREATE_TIMEOUT_MS) throw unanswered(others)
    const port = this.#portOf(this.#inherited?.self.bindPort)
    const self = { id: rendezvous.id, port, isChosen: attempt.isChosen, hasClaim: rendezvous.hasClaim }
    const step = this.#election.next(self, others, now)
    if (step === 'release') rendezvous.release()
    if (step === 'release' || step === 'keep') return 'later'
    try {
      if (step === 'claim') await rendezvous.claim(port)
      else await this.#run()
      if (step === 'run') return 'found'
      return rendezvous.hasClaim ? 'again' : 'later'
    } catch (error) {
      this.#onFailed(error, attempt)
      return 'later'
    }
  }

  /** The port that this process binds to take over a member that has `bindPort`. */
  #portOf(bindPort: number | undefined): number | undefined {
    return bindPort && (this.#context.settings.bindPort || bindPort)
  }

  #greet(host: Claimant): Promise<boolean> | false {
    if (this.#isStopped) return false
    const context = this.#context
    this.#greeting = new Greeting(host, {
      ...context,
      wait: (reason, self) => {
        this.#dismiss()
        context.wait(reason, self)
      },
      attached: (connection) => {
        this.#dismiss()
        context.attached(connection)
      },
      vacant: (member) => {
        const { knownMembers = new Uint8Array(0), userEvents } = this.#inherited ?? {}
        const { self, seeds } = member
        this.#inherited = { self, seeds, replica: replicaOf(member), knownMembers, userEvents }
      },
      prepare: (connection) => void this.#prepare(connection),
      dismiss: () => this.#dismiss(),
    })
    return this.#greeting.result
  }

  async #prepare(connection: HostConnection): Promise<void> {
    const { settings, actorEvents, rendezvous, hasLeft } = this.#context
    if (this.#isStopped || hasLeft()) return connection.report('unable')
    connection.report('preparing')
    const prepared = new PreparedThread(settings, actorEvents, connection.replica.memory)
    this.#prepared = prepared
    const timer = setInterval(() => connection.report('preparing'), BEAT_INTERVAL_MS)
    const hasStarted = await prepared.started
    clearInterval(timer)
    // Once the member is closed, the election decides about claims.
    if (prepared !== this.#prepared || connection.isClosed) return
    try {
      if (!hasStarted) throw new ActorExited('gossip')
      // The claim keeps new processes from starting another member during the hand-over.
      await rendezvous.claim(this.#portOf(connection.self.bindPort))
      connection.report('ready')
    } catch {
      this.#dismiss()
      this.#election.onFailed(performance.now())
      connection.report('unable')
    }
  }

  #dismiss(): void {
    this.#cancelled = Promise.all([this.#cancelled, this.#prepared?.cancel()]).then(() => undefined)
    this.#prepared = undefined
    this.#context.rendezvous.release()
  }

  async #run(): Promise<void> {
    const { settings, actorEvents, rendezvous, hosting } = this.#context
    const prepared = this.#prepared
    const inherited = this.#inherited
    this.#prepared = undefined
    const starting =
      prepared && inherited ? prepared.run(inherited) : runMember(settings, actorEvents, inherited)
    // Leftover files only slow down the next poll.
    const [supervisor] = await Promise.all([starting, rendezvous.clean().catch(() => undefined)])
    this.#inherited = undefined
    rendezvous.removePort()
    hosting(supervisor)
  }

  /** Throws unless a later attempt, or another process, may be able to run the member. */
  #onFailed(error: unknown, attempt: Attempt): void {
    const { rendezvous, hasStarted, wait } = this.#context
    rendezvous.release()
    this.#election.onFailed(performance.now())
    attempt.isChosen = false
    if (hasStarted()) {
      if (!(error instanceof BindFailed || error instanceof ActorExited || error instanceof ShareFailed))
        throw error
      // Another process has won the port, and this one attaches to it in a moment.
      if (isPortTaken(error) && attempt.mayRetryBind) attempt.mayRetryBind = false
      else wait(`this process cannot run the member: ${messageOf(error)}`)
      return
    }
    if (!isPortTaken(error)) throw error
    // A host process whose socket files were removed creates them again within a second.
    if (attempt.mayRetryBind) attempt.mayRetryBind = false
    else throw explained(error, rendezvous.location)
  }
}

/** The state of one call of `find`. */
interface Attempt {
  readonly startedAt: number
  /** Whether the previous host process has chosen another process. */
  readonly hasSuccessor: boolean
  isChosen: boolean
  mayRetryBind: boolean
}

function isPortTaken(error: unknown): error is BindFailed {
  return error instanceof BindFailed && isAddressInUse(error)
}

function explained({ address, cause }: BindFailed, location: string): BindFailed {
  const message = `${messageOf(cause)}. If a process of the same share has the port, it has another user, or does not see ${location}`
  return new BindFailed(address, Object.assign(new Error(message), { code: 'EADDRINUSE' }))
}

function unanswered([host]: readonly Claimant[]): ShareFailed {
  const reason =
    host === undefined
      ? 'no process could start it'
      : `the host process ${host.pid} does not respond, or has left the cluster without a shutdown()`
  return new ShareFailed(`${reason}. Waited for ${CREATE_TIMEOUT_MS / 1_000} s`)
}
