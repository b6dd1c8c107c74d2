/** Members and Serf agents in one cluster, with the same methods. */
import { eventually } from '../eventually.ts'

/** A member in its own process: `MemberProcess` or `SerfAgent`. */
export interface TestMember {
  readonly name: string
  /** The gossip address as `ip:port`. */
  readonly address: string
  /** Rejects if no seed was reached. */
  join(seeds: readonly string[]): Promise<void>
  /** The sorted names of the members that it lists with this status. */
  listed(status: 'alive' | 'left' | 'failed'): Promise<string[]>
  /** All members that it lists, sorted, each as `name address status`. */
  lines(): Promise<string[]>
  /** The names of the members that it has reported as failed so far. */
  failures(): Promise<string[]>
}

/** The sorted names of the members with this status. */
export function namesWith(members: readonly { name: string; status: string }[], status: string): string[] {
  return members
    .filter((member) => member.status === status)
    .map(({ name }) => name)
    .sort()
}

const WAIT = { within: 60_000, every: 500 }

/** Waits until each of these members lists all of them as alive. */
export async function allAlive(members: readonly TestMember[]): Promise<void> {
  const names = namesOf(members)
  for (const member of members) {
    let seen: string[] = []
    await eventually(
      () => `${member.name} lists ${names} as alive; it lists ${seen}`,
      async () => {
        seen = await member.listed('alive')
        return seen.join() === names
      },
      WAIT,
    )
  }
}

/**
 * Joins these members repeatedly until all list each other, for networks in which a join can fail.
 */
export async function joinAll(members: readonly TestMember[]): Promise<void> {
  const names = namesOf(members)
  await eventually(
    `all list ${names}`,
    async () => {
      const lists = await Promise.all(members.map((member) => member.listed('alive')))
      const behind = members.filter((_, i) => lists[i].join() !== names)
      const join = (member: TestMember) =>
        member.join(members.filter((other) => other !== member).map(({ address }) => address))
      await Promise.all(behind.map((member) => join(member).catch(() => undefined)))
      return behind.length === 0
    },
    WAIT,
  )
}

function namesOf(members: readonly TestMember[]): string {
  return members
    .map(({ name }) => name)
    .sort()
    .join()
}

/** Waits until a member lists exactly these, each as `name address status`, in order. */
export async function listsExactly(member: TestMember, ...expected: string[]): Promise<void> {
  let seen: string[] = []
  await eventually(
    () => `${member.name} lists ${expected}; it lists ${seen}`,
    async () => {
      seen = await member.lines()
      return seen.join() === expected.join()
    },
    { within: 60_000, every: 200 },
  )
}
