/** For each rule, a bug in the main thread of the product, and steps in which the rule must find it. */
import type { Bug } from '../../../tools/mutations/replacement.ts'
import type { Rule } from '../rules/index.ts'
import type { StepName } from '../steps.ts'

export interface PlantedBug extends Bug {
  what: string
  steps: readonly StepName[]
  isRolling?: true
}

const MESSAGING = 'src/cluster/messaging/messaging.ts'
const DRAIN = 'src/cluster/lifecycle/drain.ts'
const PUBLISH =
  'return sender.publish(topic, payload, to, { process: processId, headers, subject, audience })'
const NEVER_UNDELIVERED = ['links.ending.mayLackSince(startedAt)', 'false'] as const
const NO_WAIT_FOR_SENDING = ['done.then(() => links.ending.finishSending(isHeld))', 'done'] as const
const NO_WAIT_AT_SHUTDOWN = ['links.ending.onDrainEnded()', 'links.sender.hasPublished = false'] as const
const MEMBERS_CHANGED = 'this.links.onMembersChanged(this.mirror.takeChanges())'

/** `wrong` takes the place of every 20th call. */
const everyTwentieth = (wrong: string): Bug['changes'] => [
  [PUBLISH, `const send = () => { ${PUBLISH} }\nif (payload.number % 20 === 0) { ${wrong} }\nreturn send()`],
]

export const PLANTED_BUGS: Record<Rule, PlantedBug> = {
  'no duplicate': {
    what: 'some messages are sent twice',
    source: MESSAGING,
    changes: everyTwentieth('send()'),
    steps: [],
  },
  'no disorder': {
    what: 'some messages are queued late',
    source: MESSAGING,
    changes: everyTwentieth('return new Promise((resolve) => setTimeout(resolve, 500)).then(send)'),
    steps: [],
  },
  'no lost header': {
    what: 'publish() drops the headers',
    source: MESSAGING,
    changes: [[PUBLISH, PUBLISH.replace('headers, ', '')]],
    steps: [],
  },
  'no silent gap': {
    what: 'some messages are dropped without a report',
    source: MESSAGING,
    changes: everyTwentieth('return Promise.resolve()'),
    steps: [],
  },
  'no false messages-lost': {
    what: 'a leave counts as a loss',
    source: 'src/cluster/core.ts',
    changes: [
      [
        MEMBERS_CHANGED,
        `{ ${MEMBERS_CHANGED}
        for (const { name } of this.#facade.members({ status: 'left' }))
          this.listeners.emit({ type: 'messages-lost', source: name }) }`,
      ],
    ],
    steps: ['drain', 'drain', 'drain', 'drain'],
  },
  'no false mayHaveRun': {
    what: 'a sent request that fails counts as not run',
    source: 'src/links/sending/request.ts',
    changes: [['this.link !== undefined, detail', 'false, detail']],
    // Whether a request runs after its timeout depends on timing, and one step can miss that.
    steps: Array.from({ length: 3 }, () => 'short life beside a blocked subscriber'),
  },
  'no false departure': {
    what: 'drain() does not leave, so the member fails',
    source: DRAIN,
    changes: [['const { told } = await this.#owner.leave()', 'const told = 0']],
    steps: ['drain', 'drain'],
  },
  progress: {
    what: 'a new process answers no link for 10 s',
    source: 'src/cluster/core.ts',
    changes: [['this.#earlyMail.open()', 'setTimeout(() => this.#earlyMail.open(), 10_000)']],
    steps: ['announced restart'],
  },
  'a drain delivers its messages': {
    what: 'drain() neither waits for its messages nor reports them',
    source: DRAIN,
    changes: [NO_WAIT_FOR_SENDING, NO_WAIT_AT_SHUTDOWN, NEVER_UNDELIVERED],
    // The first step takes the subscriber past its own start, which excuses a loss.
    steps: ['drain', 'short life beside a long block'],
  },
  'a drain handles earlier messages': {
    what: 'drain() does not wait for a backlog',
    source: DRAIN,
    changes: [
      ['list.map((work) => work.ended?.())', 'list.slice(1).map((work) => work.ended?.())'],
      NO_WAIT_FOR_SENDING,
      NEVER_UNDELIVERED,
    ],
    steps: ['drain with a backlog'],
  },
  'no failed call': {
    what: 'drain() closes its links long before it sets its tag',
    source: DRAIN,
    changes: [
      [
        'const published = ownTags.setDraining()',
        `await links.close(actorClient.closed('drain'))
        await mainThread.sleep(3_000, signal)
        const published = ownTags.setDraining()`,
      ],
    ],
    steps: ['drain'],
    isRolling: true,
  },
  'every drain is done': {
    what: 'the default deadline is 0',
    source: DRAIN,
    changes: [['const DEFAULT_DEADLINE_MS = 20_000', 'const DEFAULT_DEADLINE_MS = 0']],
    steps: ['drain'],
    isRolling: true,
  },
}
