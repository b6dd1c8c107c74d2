/** The guarantees of links for a member that real processes share. */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { appendFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { ClusterOptions } from 'folkmoot'
import { Calls, kill, killAtExit } from '../harness/processes/child-process.ts'
import { DEFAULT_LIBRARY } from '../harness/processes/member-host.ts'
import { eventually } from '../helpers/eventually.ts'
import { folderOf, LOAD_TOLERANT } from '../helpers/local.ts'
import { type Entry, History } from '../simulator/links/history.ts'
import { SAFETY, violations } from '../simulator/links/rules.ts'
import { ENCRYPTIONS } from './members.ts'
import type { RecordingFunctions } from './recording-program.ts'

const NEW_KEY = Buffer.alloc(32, 8).toString('base64')

test('keeps the guarantees while processes attach, are killed and take over, and keys rotate', async (t) => {
  const file = join(folderOf(t), 'history.jsonl')
  const common = {
    ...LOAD_TOLERANT,
    ...ENCRYPTIONS['with keys'],
    bind: '127.0.0.1:0',
    threads: 'one',
  } as const
  const shared = { ...common, nodeName: 'shared', share: folderOf(t, 'share-') }
  const running = new Map<string, { calls: Calls<RecordingFunctions>; kill(): Promise<void> }>()

  const start = async (id: string, options: ClusterOptions, ...seeds: string[]) => {
    const program = new URL('./recording-program.js', import.meta.url)
    const child = fork(program, [DEFAULT_LIBRARY, file], { serialization: 'advanced' })
    killAtExit(child)
    t.after(() => kill(child))
    const calls = new Calls<RecordingFunctions>(child, id)
    running.set(id, { calls, kill: () => kill(child) })
    await calls.ready
    return calls.call('start', id, options, seeds)
  }
  const killProcess = async (id: string) => {
    await running.get(id)?.kill()
    running.delete(id)
    const entry: Entry = { type: 'end', isClean: true, process: id, at: Date.now() }
    appendFileSync(file, `${JSON.stringify(entry)}\n`)
  }
  // The last line may be incomplete.
  const lines = () => readFileSync(file, 'utf8').split('\n').slice(0, -1)
  const entriesFrom = (first: number): Entry[] =>
    lines()
      .slice(first)
      .map((line) => JSON.parse(line))
  /** Waits until each process has handled a new message of each process, and a new request. */
  const allExchange = () => {
    const first = lines().length
    const ids = [...running.keys()]
    return eventually(
      `${ids} exchange messages`,
      () => {
        const history = new History(entriesFrom(first))
        return ids.every((receiver) => {
          const sent = history.by('handle', receiver).flatMap(({ id }) => history.sent(id) ?? [])
          const hasMessageOf = (sender: string) =>
            sent.some(({ type, process }) => type === 'publish' && process === sender)
          return ids.every(hasMessageOf) && sent.some(({ type }) => type === 'request')
        })
      },
      { every: 300 },
    )
  }

  const seed = await start('single', { ...common, nodeName: 'single' })
  await start('host', shared, seed)
  await start('second', shared)
  await allExchange()
  await start('third', shared)
  await allExchange()
  await killProcess('second')
  await start('fourth', shared)
  await allExchange()
  await killProcess('host')
  await allExchange()
  // A step of the rotation fails if a response is late.
  await eventually('the key is rotated', () =>
    running
      .get('single')
      ?.calls.call('rotateKey', NEW_KEY)
      .then(
        () => true,
        () => false,
      ),
  )
  await allExchange()
  for (const { calls } of running.values()) await calls.call('stopTraffic')

  // Messages that are still in flight look like lost ones.
  let found = violations(new History(entriesFrom(0)), SAFETY)
  await eventually(
    () => JSON.stringify(found),
    () => {
      found = violations(new History(entriesFrom(0)), SAFETY)
      return found.length === 0
    },
    { every: 1_000 },
  )
  assert.deepEqual(found, [])
})
