/** The previous release and this build compete for the same names through kills, restarts and a rotation. */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { isRunning, kill, killAtExit, wallClock } from '../../support/processes/child-process.ts'
import { PREVIOUS_RELEASE, releasedFolder, withoutReleased } from '../../support/released.ts'
import { hasPassed, namesOf } from '../../support/servers/lost-server.ts'
import type { Competitor, Moment } from './competitor.ts'
import { NEW_SECRET, OLD_SECRET, STORE_KINDS, startGuarded, withoutStore } from './guarded-stores.ts'

/** Enough that a standby of Consul sometimes polls, and sometimes has a query for each. */
const NAMES = namesOf(8)
const TTL_MS = { etcd: 4_000, consul: 10_000, postgres: 4_000 }
const SECRET_DELAY_MS = 12_000

/** Returns the number of terms. If two terms overlap, a moment of the earlier one follows one of the later. */
function assertOrdered(history: readonly Moment[], name: string): number {
  const moments = history.filter((moment) => moment.name === name).sort((a, b) => a.at - b.at)
  for (const [i, later] of moments.slice(1).entries()) {
    const earlier = moments[i]
    const pair = JSON.stringify([earlier, later])
    assert.ok(BigInt(earlier.token) <= BigInt(later.token), `a token goes back: ${pair}`)
    if (earlier.token === later.token) assert.equal(earlier.isReleased, later.isReleased, pair)
  }
  return new Set(moments.map(({ token }) => token)).size
}

describe(`${PREVIOUS_RELEASE} and this build`, { skip: withoutReleased, concurrency: 3 }, () => {
  for (const kind of STORE_KINDS)
    test(`lead one at a time in ${kind}`, { skip: withoutStore(kind) }, async (t) => {
      const library = pathToFileURL(join(releasedFolder(), 'lib')).href
      const { url, rotate, restart } = await startGuarded(t, kind)
      const folder = folderOf(t)
      const [secretFile, historyFile] = [join(folder, 'secret'), join(folder, 'history')]
      writeFileSync(secretFile, OLD_SECRET)
      writeFileSync(historyFile, '')
      const history = (): Moment[] =>
        readFileSync(historyFile, 'utf8')
          .split('\n')
          .slice(0, -1)
          .map((line) => JSON.parse(line))
      const start = (released: string | undefined) => {
        const options: Competitor = {
          released,
          kind,
          url,
          names: NAMES,
          ttl: TTL_MS[kind],
          secretFile,
          historyFile,
        }
        const child = fork(join(import.meta.dirname, 'competitor.js'), [JSON.stringify(options)])
        killAtExit(child)
        t.after(() => kill(child))
        return child
      }
      const versions = [library, undefined]
      const children = versions.map(start)
      const bothLeadAfter = async (event: string) => {
        const from = wallClock()
        const haveLed = () => {
          assert.ok(children.every(isRunning), `a process has exited after ${event}`)
          const recent = history().filter(({ at }) => at > from)
          return (
            new Set(recent.map(({ name, isReleased }) => `${name} ${isReleased}`)).size === 2 * NAMES.length
          )
        }
        await eventually(`both versions lead each name after ${event}`, haveLed, {
          within: 120_000,
          every: 1_000,
        })
      }

      await bothLeadAfter('the start')
      for (const [i, version] of versions.entries()) {
        await kill(children[i])
        children[i] = start(version)
        await bothLeadAfter('a kill')
        await restart()
        await bothLeadAfter('a restart of the store')
      }
      await rotate()
      await eventually('the secret is due', hasPassed(SECRET_DELAY_MS))
      writeFileSync(`${secretFile}.new`, NEW_SECRET)
      renameSync(`${secretFile}.new`, secretFile)
      await bothLeadAfter('a rotation')

      await Promise.all(children.map(kill))
      const moments = history()
      t.diagnostic(`${NAMES.reduce((sum, name) => sum + assertOrdered(moments, name), 0)} terms`)
    })
})
