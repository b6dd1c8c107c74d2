/** Each program of `right-programs.ts` ends with exactly its expected state, also after a restart. */
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Cluster } from 'folkmoot'
import { type ObjectStorage, objects } from 'folkmoot/objects'
import { memoryStorage, simulate } from 'folkmoot/simulator'
import {
  AMBIGUOUS_PROGRAMS,
  type Data,
  PROGRAMS,
  type Program,
  type Release,
  type Step,
} from './right-programs.ts'
import { KIND } from './service.ts'

const KEY = '계정'

/** Its method passes the state to `visit`, and returns it. */
function define(cluster: Cluster, release: Release, storage: ObjectStorage, visit: (state: Data) => void) {
  const { sort, first, migrations } = release
  const run = (state: Data): unknown => {
    visit(state)
    return state
  }
  if (sort === 'initial')
    return objects(cluster, KIND, { storage, migrations, initial: Object(first), methods: { run } })
  return objects(cluster, KIND, {
    storage,
    migrations,
    open: ({ state }: { state: Data }) => ({ kept: state ?? structuredClone(first) }),
    methods: { run: ({ kept }) => run(kept) },
    keep: ({ kept }) => kept,
  })
}

async function startHolder(t: TestContext) {
  const storage = memoryStorage()
  const ignore = () => undefined
  const sim = await simulate({
    nodes: 1,
    options: { logger: { debug: ignore, info: ignore, warn: ignore, error: ignore } },
  })
  t.after(() => sim.end())
  const [node] = sim.nodes
  let deployed: { release: Release; run(): Promise<unknown> }
  let visit: (state: Data) => unknown = ignore

  async function deploy(release: Release): Promise<void> {
    node.kill()
    await node.restart()
    deployed = { release, run: define(node.cluster, release, storage, (state) => visit(state)).get(KEY).run }
  }
  function run(change: typeof visit = ignore): Promise<unknown> {
    visit = change
    return sim.settled(deployed.run())
  }
  async function play(steps: readonly Step[]): Promise<void> {
    for (const step of steps)
      if (typeof step === 'function') await run(step)
      else if (typeof step === 'object') await deploy(step)
      else
        await sim.settled(
          storage.write(
            KIND,
            [{ key: KEY, expectedVersion: undefined, state: step, alarm: undefined }],
            'v1',
          ),
        )
  }
  async function expect(state: unknown): Promise<void> {
    assert.deepEqual(await run(), state)
    await deploy(deployed.release)
    assert.deepEqual(await run(), state, 'after a restart')
  }
  return { play, expect, row: () => sim.settled(storage.read(KIND, [KEY], true)) }
}

const stepsOf = (program: Program): Step[] => Object(program.slice(0, -1))

for (const [name, program] of Object.entries(PROGRAMS))
  test(name, async (t) => {
    const { play, expect } = await startHolder(t)
    await play(stepsOf(program))
    await expect(program.at(-1))
  })

for (const [name, program] of Object.entries(AMBIGUOUS_PROGRAMS))
  test(`${name}: is refused without a loss, and runs after a change of one line`, async (t) => {
    const { play, expect, row } = await startHolder(t)
    const steps = stepsOf(program)
    const [refused, mended] = steps.splice(-2)
    await play(steps)
    const before = await row()
    await assert.rejects(
      play([refused, () => undefined]),
      /migrations\[0\] \("\w+"\) (leaves out|would lose) state\./,
    )
    assert.deepEqual(await row(), before)
    await play([mended])
    await expect(program.at(-1))
  })
