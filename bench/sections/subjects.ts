/** What subjects cost: with many subscriptions, and for messages that have none. */
import { type ChildProcess, fork } from 'node:child_process'
import { Calls, kill, killAtExit } from '../../test/harness/processes/child-process.ts'
import { BUNDLE } from '../../test/harness/processes/member-host.ts'
import { releasedLibrary } from '../../test/harness/released.ts'
import { aim, type Section } from '../../test/harness/report/report.ts'
import { formatNumber, quantile, spreadOf } from '../../test/harness/report/statistics.ts'
import type { SubjectFunctions } from '../messaging/subjects-program.ts'

const MAX_RATIO = { manySubjects: 1.5, noSubject: 1.05 } as const

/** A publisher and a subscriber. */
class Pair {
  /** CPU time per message in each round, in microseconds. */
  readonly publisher: number[] = []
  readonly subscriber: number[] = []
  readonly #children: ChildProcess[]
  readonly #calls: Calls<SubjectFunctions>[]
  readonly #subjects: number
  #total = 0

  constructor(library: string, subjects: number) {
    const program = new URL('../messaging/subjects-program.js', import.meta.url)
    this.#subjects = subjects
    this.#children = [0, 1].map(() => fork(program, [library], { serialization: 'advanced' }))
    for (const child of this.#children) killAtExit(child)
    this.#calls = this.#children.map((child) => new Calls(child, 'a member'))
  }

  get both(): number[] {
    return this.publisher.map((cpu, round) => cpu + this.subscriber[round])
  }

  async start(): Promise<void> {
    const [publisher, subscriber] = this.#calls
    await Promise.all([publisher.ready, subscriber.ready])
    const address = await subscriber.call('start', 'subscriber', [])
    await subscriber.call('subscribe', this.#subjects)
    await publisher.call('start', 'publisher', [address])
  }

  async round(messages: number, isMeasured: boolean): Promise<void> {
    const cpu = () => Promise.all(this.#calls.map((calls) => calls.call('cpu')))
    const before = await cpu()
    this.#total += messages
    await this.#calls[0].call('publish', messages, this.#subjects)
    await this.#calls[1].call('receive', this.#total)
    const [publisher, subscriber] = (await cpu()).map((after, i) => (after - before[i]) / messages)
    if (!isMeasured) return
    this.publisher.push(publisher)
    this.subscriber.push(subscriber)
  }

  async stop(): Promise<void> {
    await Promise.all(this.#children.map((child) => kill(child)))
  }
}

/** The median of the ratios of each round. */
function ratioOf(one: Pair, other: Pair): number {
  return quantile(
    one.both.map((cpu, round) => cpu / other.both[round]),
    0.5,
  )
}

export const subjects: Section = {
  name: 'subjects',
  async run({ size }) {
    const [rounds, messages] = size === 'quick' ? [1, 20_000] : [15, 200_000]
    const pairs = {
      'none, 0.5.0': new Pair(releasedLibrary('0.5.0'), 0),
      none: new Pair(BUNDLE, 0),
      '10': new Pair(BUNDLE, 10),
      '100,000': new Pair(BUNDLE, 100_000),
    }
    try {
      for (const pair of Object.values(pairs)) await pair.start()
      for (let round = -2; round < rounds; round++)
        for (const pair of Object.values(pairs)) await pair.round(messages, round >= 0)
    } finally {
      await Promise.all(Object.values(pairs).map((pair) => pair.stop()))
    }
    const rows = Object.entries(pairs).map(([name, pair]) => ({
      subjects: name,
      'publisher, µs': spreadOf(pair.publisher),
      'subscriber, µs': spreadOf(pair.subscriber),
    }))
    const [many, none] = [ratioOf(pairs['100,000'], pairs['10']), ratioOf(pairs.none, pairs['none, 0.5.0'])]
    return {
      name: 'subjects',
      title: 'Subjects',
      method: `One process publishes JSON of 100 bytes to another, which has a subscription for each subject. The pairs take turns for ${rounds} rounds of ${messages} messages, after two to warm up.`,
      tables: [{ title: 'CPU time per message', rows, note: 'The aims compare the sums of both processes.' }],
      plots: [],
      aims: [
        aim(
          `a message costs at most ${MAX_RATIO.manySubjects} times as much with 100,000 subjects as with ten`,
          formatNumber(many),
          many <= MAX_RATIO.manySubjects,
        ),
        aim(
          `a message without a subject costs at most ${MAX_RATIO.noSubject} times as much as in 0.5.0`,
          formatNumber(none),
          none <= MAX_RATIO.noSubject,
        ),
      ],
    }
  },
}
