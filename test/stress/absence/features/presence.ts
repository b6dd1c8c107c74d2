/** Users come and go on each instance. */
import { DOUBLED, type Feature, REVIVED, SILENT } from '../feature.ts'
import { ofType } from '../history.ts'

const USERS_PER_INSTANCE = 3
/** A removal can be on its way for this long. */
const IN_FLIGHT_MS = 1_000

export type PresenceFact =
  | { type: 'add' | 'remove' | 'added' | 'removed'; id: number }
  | { type: 'list'; ids: number[] }

export const presence: Feature<PresenceFact> = {
  name: 'presence',

  async start({ cluster, library, record, every, call }) {
    const online = await library.presence<number>(cluster, 'online')
    const list = () => online.get('방').map(({ value }) => value)
    for (const id of list()) record({ type: 'added', id })
    online.on('change', ({ added, removed }) => {
      for (const { value } of removed) record({ type: 'removed', id: value })
      for (const { value } of added) record({ type: 'added', id: value })
    })
    const own: { id: number; remove(): void }[] = []
    every(2_000, () =>
      call(async (id) => {
        record({ type: 'add', id })
        own.push({ id, remove: online.add('방', id).remove })
        for (const oldest of own.splice(0, own.length - USERS_PER_INSTANCE)) {
          record({ type: 'remove', id: oldest.id })
          oldest.remove()
        }
      }),
    )
    return { report: () => record({ type: 'list', ids: list() }) }
  },

  *audit(entries, run) {
    const removedAt = new Map(ofType(entries, 'remove').map(({ id, at }) => [id, at]))
    const owners = new Map(ofType(entries, 'add').map(({ id, process }) => [id, run.lifeOf(process)]))
    const endOf = (id: number) => removedAt.get(id) ?? owners.get(id)?.end?.at ?? Number.POSITIVE_INFINITY
    const due = [...owners.keys()].filter((id) => endOf(id) === Number.POSITIVE_INFINITY)
    for (const { process } of run.running) {
      const ids = ofType(entries, 'list').findLast((entry) => entry.process === process)?.ids ?? []
      for (const id of due) if (!ids.includes(id)) yield [SILENT, `${process} lacks ${id}`]
      for (const id of ids) if (!due.includes(id)) yield [REVIVED, `${process} still lists ${id}`]
    }
    const last = new Map<string, string>()
    for (const entry of entries) {
      if (entry.type !== 'added' && entry.type !== 'removed') continue
      const detail = `${entry.id} at ${entry.process}`
      const before = last.get(detail)
      last.set(detail, entry.type)
      if (before === entry.type) yield [DOUBLED, detail]
      if (before === 'removed' && entry.type === 'added')
        yield [
          entry.at > endOf(entry.id) + IN_FLIGHT_MS ? REVIVED : 'an entry leaves and joins again',
          detail,
        ]
    }
  },
}
