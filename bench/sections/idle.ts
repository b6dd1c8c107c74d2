import { PREVIOUS_RELEASE } from '../../test/support/released.ts'
import { serfVersion } from '../../test/support/report/machine.ts'
import type { Context, SectionResult } from '../../test/support/report/report.ts'
import { spreadOf } from '../../test/support/report/statistics.ts'
import { checkNames } from '../../test/support/usage.ts'
import { type Group, idleHost } from '../members/idle-host.ts'

/** A whole minute, since the address watch lists the interfaces once in that time. */
const FULL = { members: 30, settleMs: 60_000, restMs: 60_000 }
const QUICK = { members: 10, settleMs: 1_000, restMs: 2_000 }
const CONTAINERS = { plain: 0, containers: 100 } as const
const MEMBERS_BESIDE_CONTAINERS = 2

type Kind = Omit<Group, 'count'>

const DEFAULT: Kind = { title: 'default options', program: 'Folkmoot' }
const FIXED: Kind = { title: 'a fixed address', program: 'Folkmoot', hasFixedAddress: true }
const LINKED: Kind = { title: 'default options and idle links', program: 'Folkmoot', hasLinks: true }
const SERF: Kind = { title: 'a Serf agent', program: 'Serf' }

function groupsOf(host: string, members: number, withRelease: boolean): Group[] {
  const own = host === 'plain' ? [DEFAULT, FIXED, LINKED] : [DEFAULT, FIXED]
  const released = own
    .filter((kind) => withRelease && kind !== FIXED)
    .map((kind): Kind => ({ ...kind, title: `${PREVIOUS_RELEASE}, ${kind.title}`, program: 'previous' }))
  const kinds = [...own, ...released]
  if (host !== 'plain') return kinds.map((kind) => ({ ...kind, count: MEMBERS_BESIDE_CONTAINERS }))
  const groups = kinds.map((kind) => ({ ...kind, count: Math.round(members / kinds.length) }))
  return serfVersion() === undefined ? groups : [{ ...SERF, count: members }, ...groups]
}

interface Host {
  readonly name: string
  readonly cpu: ReadonlyMap<string, number[]>
}

export async function run({ size, rows, withRelease = false }: Context): Promise<SectionResult> {
  checkNames('--rows', rows, CONTAINERS)
  const { members, settleMs, restMs } = size === 'quick' ? QUICK : FULL
  const chosen = Object.entries(CONTAINERS).filter(([name]) => rows?.includes(name) ?? true)
  const hosts = await Promise.all(
    chosen.map(async ([name, containers]): Promise<Host> => {
      const groups = groupsOf(name, members, withRelease)
      const cpu = await idleHost({ groups, containers, settleMs, restMs })
      return { name, cpu: new Map(groups.map(({ title }, i) => [title, cpu[i]])) }
    }),
  )
  return {
    title: 'CPU time at rest',
    method: `On a plain host, ${members} members form one cluster, and ${members} Serf agents another. A member with idle links has them to and from each other member of its row. On a host with ${CONTAINERS.containers} containers, each row has ${MEMBERS_BESIDE_CONTAINERS} members. ${settleMs / 1_000} s after the last join, all processes of a host are measured for the same ${restMs / 1_000} s.`,
    tables: hosts.map(({ name, cpu }) => ({
      title: name === 'plain' ? 'A plain host' : `Beside ${CONTAINERS.containers} containers`,
      rows: [...cpu].map(([member, values]) => ({ member, 'CPU, µs a second': spreadOf(values) })),
      note: 'The time of all threads: the median of the members of a row, and their range.',
    })),
    plots: [],
  }
}
