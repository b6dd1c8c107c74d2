/** The leader keeps writing through its term. `lead()` needs a real store, so the simulator leaves this out. */
import { once } from 'node:events'
import type { Postgres, Term } from 'folkmoot/postgres'
import { DOUBLED, type Feature, STUCK } from '../feature.ts'
import { ofType } from '../history.ts'

export type LeaderFact = { type: 'step' | 'written'; id: number; token: string }

export function leaderIn(store: () => Postgres): Feature<LeaderFact> {
  return {
    name: 'leader',

    start({ cluster, record, every, call, signal }) {
      let term: Term | undefined
      const work = (next: Term) => {
        term = next
        return once(next.signal, 'abort')
      }
      const step = async () => {
        if (term === undefined || term.signal.aborted) return
        const [{ write }, token] = [term, String(term.token)]
        await call(async (id) => {
          record({ type: 'step', id, token })
          await write({ step: String(id) })
          record({ type: 'written', id, token })
        })
      }
      every(500, step)
      return {
        // A drain rejects the call of a candidate.
        begin: () =>
          void store()
            .lead('reports', work, { cluster })
            .catch((error) => signal.aborted || call(() => Promise.reject(error))),
        report: step,
      }
    },

    *audit(entries, run) {
      const written = ofType(entries, 'written')
      if (!written.some(({ at }) => at > run.recoveredAt)) yield [STUCK, 'nobody leads']
      let newest: bigint | undefined
      for (const { type, id, token } of entries) {
        if (newest !== undefined && BigInt(token) > newest) yield ['another term begins', token]
        if (newest === undefined || BigInt(token) > newest) newest = BigInt(token)
        if (type !== 'step' || BigInt(token) === newest) continue
        const isWritten = written.some((one) => one.id === id)
        yield [isWritten ? DOUBLED : 'a former leader makes a step, which write() refuses', `step ${id}`]
      }
    },
  }
}
