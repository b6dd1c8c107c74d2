/** Stored objects finish their tasks in alarms. */
import type { ObjectStorage } from 'folkmoot/objects'
import { DOUBLED, type Feature, pick, SILENT } from '../feature.ts'
import { ofType } from '../history.ts'

const KEYS = ['a', 'b', 'c', 'd']
const ALARM_DELAY_MS = 2_000

interface Tasks {
  pending: number[]
  done: number[]
  dueAt: number | null
}

export type AlarmFact = { type: 'planned' | 'rang'; id: number } | { type: 'done'; ids: number[] }

export function alarmsIn(storage: () => ObjectStorage): Feature<AlarmFact> {
  return {
    name: 'stored alarms',

    start({ cluster, library, record, every, call }) {
      const initial: Tasks = { pending: [], done: [], dueAt: null }
      const tasks = library.objects(cluster, 'tasks', {
        storage: storage(),
        initial,
        methods: {
          plan(state, id: number) {
            state.pending.push(id)
            state.dueAt ??= Date.now() + ALARM_DELAY_MS
          },
          done: (state) => state.done,
        },
        alarmAt: ({ dueAt }) => dueAt,
        alarm(state) {
          for (const id of state.pending) record({ type: 'rang', id })
          state.done.push(...state.pending.splice(0))
          state.dueAt = null
        },
      })
      const plan = async (id: number) => {
        await tasks.get(pick(KEYS)).plan(id)
        record({ type: 'planned', id })
      }
      const read = async () => {
        record({ type: 'done', ids: (await Promise.all(KEYS.map((key) => tasks.get(key).done()))).flat() })
      }
      every(4_000, () => call(plan))
      return { report: () => call(read) }
    },

    *audit(entries) {
      const done = ofType(entries, 'done').at(-1)?.ids ?? []
      const rung = ofType(entries, 'rang').map(({ id }) => id)
      for (const { id } of ofType(entries, 'planned')) {
        if (!done.includes(id)) yield [SILENT, `task ${id}`]
        if (done.indexOf(id) !== done.lastIndexOf(id)) yield [DOUBLED, `task ${id}`]
        if (rung.indexOf(id) !== rung.lastIndexOf(id)) yield ['the function runs twice', `task ${id}`]
      }
    },
  }
}
