/** Storages on pools of their own, and the statements of the guide "The storage of objects". */
import { randomUUID } from 'node:crypto'
import type { ObjectStorage, StateChange } from 'folkmoot/objects'
import type pg from 'pg'
import { blockWith } from '../../docs/pages.ts'
import { open } from './stores.ts'

export const NOT_RUN = { code: 'ERR_STORE_UNAVAILABLE', mayHaveRun: false }

/** The block with this part, for a table in `schema` instead of the guide's `folkmoot`. */
export function guideSql(part: string, schema = 'public'): string {
  return blockWith('docs/guide/storage.md', part).replace(/\bfolkmoot(?=[.; ])/g, schema)
}

export interface SentQuery {
  readonly name: string | undefined
  readonly text: string
  readonly values: unknown[] | undefined
}

/** `sent` has the queries of the pool. */
export function openStorage(...args: Parameters<typeof open>) {
  const opened = open(...args)
  const sent: SentQuery[] = []
  opened.pool.on('connect', (client) => {
    const query: (config: pg.QueryConfig | string, ...rest: never[]) => unknown = client.query.bind(client)
    Object.assign(client, {
      query(config: pg.QueryConfig | string, ...rest: never[]) {
        const { name, text } = typeof config === 'string' ? { name: undefined, text: config } : config
        sent.push({ name, text, values: rest[0] })
        return query(config, ...rest)
      },
    })
  })
  return { ...opened, storage: opened.store.storage, sent }
}

/** The results of a write, with the message in place of each error. */
export async function outcomesOf(
  storage: ObjectStorage,
  kind: string,
  ...changes: StateChange[]
): Promise<(boolean | string)[]> {
  const results = await storage.write(kind, changes, randomUUID())
  return results.map((result) => (result instanceof Error ? result.message : result))
}

export async function versionOf(
  storage: ObjectStorage,
  kind: string,
  key: string,
): Promise<string | undefined> {
  const [row] = await storage.read(kind, [key], false)
  if (row instanceof Error) throw row
  return row?.version
}
