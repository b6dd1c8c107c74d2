/**
 * A process that competes for names, and gives each up after a short term. It appends a line to a file
 * for each moment at which it is sure that it leads, so that a kill loses none.
 */
import { appendFileSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Term } from 'folkmoot/etcd'
import { wallClock } from '../../support/processes/child-process.ts'
import { connect, type Library } from './clients.ts'
import type { StoreKind } from './guarded-stores.ts'

export interface Competitor {
  /** The URL of a release's `lib/`, or undefined for this build. */
  readonly released: string | undefined
  readonly kind: StoreKind
  readonly url: string
  readonly names: readonly string[]
  readonly ttl: number
  readonly secretFile: string
  readonly historyFile: string
}

export interface Moment {
  readonly name: string
  readonly token: string
  readonly at: number
  readonly isReleased: boolean
}

const MAX_TERM_MS = 3_000
const MOMENT_INTERVAL_MS = 50

const { released, kind, url, names, ttl, secretFile, historyFile }: Competitor = JSON.parse(process.argv[2])
const { Cluster } = await import(released === undefined ? 'folkmoot' : `${released}/index.js`)
const library: Library = {
  ...(await import(released === undefined ? `folkmoot/${kind}` : `${released}/${kind}.js`)),
  cluster: await Cluster.create({ bind: '127.0.0.1:0', threads: 'none' }),
}
const ignore = () => undefined
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }
const store = connect(library, kind, url, () => readFileSync(secretFile, 'utf8'), logger)

async function work(name: string, { token, check, write }: Term): Promise<void> {
  const endsAt = wallClock() + Math.random() * MAX_TERM_MS
  let isWritten = false
  // The term goes on while the store is away, which is when another process could begin one too early.
  const written = sleep(endsAt - wallClock())
    .then(() => write({ [name]: String(token) }))
    .catch(ignore)
    .then(() => {
      isWritten = true
    })
  while (!isWritten) {
    const moment: Moment = { name, token: String(token), at: wallClock(), isReleased: released !== undefined }
    check()
    appendFileSync(historyFile, `${JSON.stringify(moment)}\n`)
    await Promise.race([written, sleep(MOMENT_INTERVAL_MS)])
  }
}

async function compete(name: string): Promise<never> {
  for (;;) {
    await store.lead(name, (term) => work(name, term), { ttl })
    await sleep(1_000)
  }
}

await Promise.all(names.map(compete))
