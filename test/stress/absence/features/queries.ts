/** Each instance queries all members. */
import { aliveNames, DOUBLED, type Feature, REPORTED, SILENT } from '../feature.ts'
import { ofType } from '../history.ts'

export type QueryFact =
  | { type: 'handled'; id: number }
  /** `listed`: the members that were alive for the sender, both at the start and at the end. */
  | { type: 'result'; id: number; listed: string[]; answered: string[]; silent: readonly string[] }

export const queries: Feature<QueryFact> = {
  name: 'queries',

  start({ cluster, record, every, call }) {
    cluster.on('query', (query) => {
      record({ type: 'handled', id: query.json() })
      // After a pause, the deadline can have passed.
      query.respond('ok').catch(() => undefined)
    })
    every(3_000, () =>
      call(async (id) => {
        const before = aliveNames(cluster)
        const { answers, silent } = await cluster.query('who', id, { timeout: 2_000 }).finished
        const listed = aliveNames(cluster).filter((name) => before.includes(name))
        record({ type: 'result', id, listed, answered: answers.map(({ from }) => from), silent })
      }),
    )
    return {}
  },

  *audit(entries, run) {
    const handled = new Set<string>()
    for (const { id, process } of ofType(entries, 'handled')) {
      const key = `${run.lifeOf(process).member} has handled ${id}`
      if (handled.has(key)) yield [DOUBLED, key]
      handled.add(key)
    }
    for (const { id, listed, answered, silent } of ofType(entries, 'result')) {
      const askedAt = run.calls.get(id)?.at ?? 0
      for (const { member, startedAt } of run.running) {
        if (startedAt > askedAt || answered.includes(member)) continue
        const omission = listed.includes(member)
          ? SILENT
          : 'a member that is listed as failed is not in `silent`'
        yield [silent.includes(member) ? REPORTED : omission, `${id} lacks ${member}`]
      }
    }
  },
}
