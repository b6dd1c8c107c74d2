/** Each instance keeps changing a tag, and follows the member events. */
import type { Member } from 'folkmoot'
import { type Feature, REORDERED, REVIVED, SILENT } from '../feature.ts'
import { ofType } from '../history.ts'

/** The tags of a member: its process, and the number of its changes. */
interface Listed {
  owner: string
  version: number
}

export type MemberFact =
  | { type: 'tagged'; version: number }
  | ({ type: 'alive' | 'failed' | 'left' } & Listed)
  | { type: 'list'; members: Listed[] }

function listedOf(members: readonly Member[]): Listed[] {
  return members.flatMap(({ tags: { owner, version } }) =>
    owner ? [{ owner, version: Number(version) }] : [],
  )
}

export const members: Feature<MemberFact> = {
  name: 'member lists',

  async start({ cluster, process, record, every, call }) {
    const note = (type: 'alive' | 'failed' | 'left') => (event: { members: readonly Member[] }) => {
      for (const listed of listedOf(event.members)) record({ type, ...listed })
    }
    cluster.on('member-join', note('alive')).on('member-update', note('alive'))
    cluster.on('member-failed', note('failed')).on('member-leave', note('left'))
    let version = 0
    const tag = () =>
      call(() => {
        record({ type: 'tagged', version: ++version })
        return cluster.setTags({ owner: process, version: String(version) })
      })
    every(6_000, tag)
    await tag()
    return { report: () => record({ type: 'list', members: listedOf(cluster.members({ status: 'alive' })) }) }
  },

  *audit(entries, run) {
    const newest = new Map(ofType(entries, 'tagged').map(({ process, version }) => [process, version]))
    for (const { process } of run.running) {
      const list = ofType(entries, 'list').findLast((entry) => entry.process === process)?.members ?? []
      for (const { process: other } of run.running)
        if (!list.some(({ owner, version }) => owner === other && version === newest.get(other)))
          yield [SILENT, `${process} lacks the last tags of ${other}`]
      for (const { owner } of list) if (!run.isRunning(owner)) yield [REVIVED, `${process} lists ${owner}`]
    }
    const last = new Map<string, { type: string; version: number }>()
    for (const entry of entries) {
      if (!('owner' in entry)) continue
      const { process, owner, type, version, at } = entry
      const before = last.get(`${process} ${owner}`)
      last.set(`${process} ${owner}`, entry)
      const hasEnded = at > (run.lifeOf(owner).end?.at ?? at)
      if (version < (before?.version ?? 0)) yield [REORDERED, `${process} got old tags of ${owner}`]
      if (type === 'failed' && !hasEnded) yield ['a running member is declared failed', owner]
      if (type === 'alive' && hasEnded && before !== undefined && before.type !== 'alive')
        yield [REVIVED, `${process} lists ${owner} again after its end`]
    }
  },
}
