/** The sections of `npm run bench`, in the order of the report. Each has a file of its name in `sections/`. */
import type { Context, SectionResult } from '../test/support/report/report.ts'
import type { Requirement } from './requirements.ts'

/** The part of a context that flags choose. */
export type Settings = Omit<Context, 'log' | 'keep'>

export interface Section {
  name: string
  /** One line for `--help`. */
  about: string
  /** Its rough duration on two cores, with all peers. */
  minutes: number
  /** Without these it measures less. */
  uses?: readonly Requirement[]
  /** Without these it is skipped. */
  needs?: readonly Requirement[]
  /** The part of it that a run without `--only` measures. */
  overview?: { minutes: number; settings: Partial<Settings> }
  load(): Promise<{ run(context: Context): Promise<SectionResult> }>
}

export const SECTIONS: readonly Section[] = [
  {
    name: 'propagation',
    about: 'events, queries and crashes among 30 processes',
    minutes: 15,
    uses: ['serf'],
    overview: { minutes: 4, settings: { rows: ['event', 'query', 'tags', 'crash'], tries: 5 } },
    load: () => import('./sections/propagation.ts'),
  },
  {
    name: 'large',
    about: '300 live members join, crash and heal a partition, and 200 are replaced',
    minutes: 13,
    uses: ['Go', 'namespaces', 'root'],
    overview: {
      minutes: 2.5,
      settings: { members: [100], rows: ['join', 'burst', 'heal'], systems: ['Folkmoot', 'Serf'] },
    },
    load: () => import('./sections/large.ts'),
  },
  {
    name: 'sweep',
    about: '30 to 1,000 live members, and 3,000 simulated ones',
    minutes: 31,
    uses: ['Go', 'namespaces'],
    load: () => import('./sections/sweep.ts'),
  },
  {
    name: 'messaging',
    about: 'request() and publish() beside brokers, HTTP and TCP',
    minutes: 45,
    uses: ['Redis', 'NATS'],
    overview: {
      minutes: 1.5,
      settings: {
        rows: ['sequential', 'json', 'publish-json'],
        systems: ['Folkmoot', 'Redis', 'NATS', 'HTTP'],
        tries: 5,
      },
    },
    load: () => import('./sections/messaging.ts'),
  },
  {
    name: 'wide',
    about: 'every feature beside its cheapest alternative',
    minutes: 30,
    uses: ['Redis', 'NATS', 'PostgreSQL', 'serf', 'Go'],
    load: () => import('./sections/wide.ts'),
  },
  {
    name: 'overload',
    about: 'goodput at up to ten times the capacity',
    minutes: 21,
    uses: ['NATS', 'PostgreSQL'],
    overview: { minutes: 1, settings: { rows: ['compute'], systems: ['Folkmoot', 'HTTP', 'NATS'] } },
    load: () => import('./sections/overload.ts'),
  },
  {
    name: 'cost',
    about: 'the memory and start-up time of one member',
    minutes: 3,
    overview: { minutes: 1, settings: { tries: 3 } },
    load: () => import('./sections/cost.ts'),
  },
  {
    name: 'micro',
    about: 'single calls of the codec and the tables, by tinybench',
    minutes: 0.5,
    overview: { minutes: 0.5, settings: {} },
    load: () => import('./sections/micro.ts'),
  },
  {
    name: 'event-throughput',
    about: 'user events a second among eight processes',
    minutes: 1,
    uses: ['namespaces'],
    load: () => import('./sections/event-throughput.ts'),
  },
  {
    name: 'large-events',
    about: 'the cost and delays of user events among 60 members',
    minutes: 8,
    uses: ['Go', 'namespaces'],
    load: () => import('./sections/large-events.ts'),
  },
  {
    name: 'event-intake',
    about: 'one member receives up to 200,000 events a second',
    minutes: 2,
    uses: ['Go'],
    load: () => import('./sections/event-intake.ts'),
  },
  {
    name: 'ping-latency',
    about: 'the time from a ping to its ack in a busy member',
    minutes: 2,
    uses: ['serf'],
    load: () => import('./sections/ping-latency.ts'),
  },
  {
    name: 'state-merge',
    about: 'one member joins up to 100,000 others',
    minutes: 3,
    uses: ['Go'],
    load: () => import('./sections/state-merge.ts'),
  },
  {
    name: 'http-latency',
    about: 'an HTTP server with and without a member',
    minutes: 4,
    load: () => import('./sections/http-latency.ts'),
  },
  {
    name: 'closing-server',
    about: 'what the option server of handleSignals() costs',
    minutes: 3,
    load: () => import('./sections/closing-server.ts'),
  },
  {
    name: 'cold-cluster',
    about: '30 cold processes form a cluster, and rest',
    minutes: 2,
    uses: ['serf', 'namespaces'],
    load: () => import('./sections/cold-cluster.ts'),
  },
  {
    name: 'shared-member',
    about: 'eight processes that share one member',
    minutes: 2,
    load: () => import('./sections/shared-member.ts'),
  },
  {
    name: 'idle',
    about: 'the CPU time of an idle member, beside a Serf agent',
    minutes: 3,
    uses: ['serf'],
    needs: ['namespaces'],
    load: () => import('./sections/idle.ts'),
  },
  {
    name: 'jobs',
    about: 'requestAny() and streams beside NATS and HTTPS',
    minutes: 5,
    uses: ['NATS'],
    load: () => import('./sections/jobs.ts'),
  },
  {
    name: 'first-requests',
    about: 'the first seconds of one new process, and of five',
    minutes: 7,
    uses: ['Redis'],
    load: () => import('./sections/first-requests.ts'),
  },
  {
    name: 'messaging-limits',
    about: 'messaging under a kill, a flood and a wide fan-out',
    minutes: 3,
    load: () => import('./sections/messaging-limits.ts'),
  },
  {
    name: 'tail-latency',
    about: 'what coincides with the slowest 1% of requests',
    minutes: 2,
    needs: ['Redis'],
    load: () => import('./sections/tail-latency.ts'),
  },
  {
    name: 'presence',
    about: 'presence beside Redis, with up to a million entries',
    minutes: 3,
    uses: ['Redis', 'namespaces'],
    load: () => import('./sections/presence.ts'),
  },
  {
    name: 'objects',
    about: 'calls, watches, moves and alarms of up to a million objects',
    minutes: 4,
    load: () => import('./sections/objects.ts'),
  },
  {
    name: 'durable',
    about: 'stored objects and alarms beside SQL and pg-boss',
    minutes: 3,
    needs: ['PostgreSQL'],
    load: () => import('./sections/durable.ts'),
  },
  {
    name: 'simulated',
    about: 'failures and restarts among up to 10,000; takes 6 GB',
    minutes: 20,
    load: () => import('./sections/simulated.ts'),
  },
  {
    name: 'ageing',
    about: 'a cluster after 10,000 replaced members',
    minutes: 20,
    load: () => import('./sections/ageing.ts'),
  },
  {
    name: 'false-failures',
    about: 'simulated loss, slow members and partitions',
    minutes: 10,
    needs: ['git'],
    load: () => import('./sections/false-failures.ts'),
  },
  {
    name: 'packet-loss',
    about: 'false failures in simulated hours at 25% loss',
    minutes: 20,
    load: () => import('./sections/packet-loss.ts'),
  },
  {
    name: 'lifeguard',
    about: 'the experiments of the Lifeguard paper, simulated',
    minutes: 60,
    load: () => import('./sections/lifeguard.ts'),
  },
  {
    name: 'simulator-validation',
    about: 'the simulator beside real processes',
    minutes: 20,
    needs: ['serf', 'root'],
    load: () => import('./sections/simulator-validation.ts'),
  },
]

export function sectionOf(name: string): Section {
  const section = SECTIONS.find((one) => one.name === name)
  if (section === undefined) throw new Error(`no section ${name}`)
  return section
}
