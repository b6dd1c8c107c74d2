/** A simulated service whose processes define any kinds, for tests that call methods. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { type Cluster, RequestFailed } from 'folkmoot'
import type { ObjectStorage } from 'folkmoot/objects'
import { Scene } from './scene.ts'

/** `of()` returns what `define` has returned in the current run of a process. */
export async function startApplication<Kinds>(
  t: TestContext,
  nodes: number,
  define: (cluster: Cluster, name: string) => Kinds,
) {
  const defined = new Map<string, Kinds>()
  const scene = await Scene.start(t, nodes, (name, cluster) => void defined.set(name, define(cluster, name)))
  const { sim } = scene
  return {
    scene,
    sim,
    of: ({ name }: { name: string }): Kinds => defined.get(name) ?? assert.fail(`${name} has not started`),
    all: <Result>(keys: readonly string[], call: (key: string, index: number) => Promise<Result>) =>
      sim.settled(Promise.all(keys.map(call))),
  }
}

/** Resolves with the error of a call that must not get through. */
export async function failureOf(call: Promise<unknown>): Promise<RequestFailed> {
  const error = await call.then(
    (result) => assert.fail(`the call has returned ${JSON.stringify(result)}`),
    (thrown: unknown) => thrown,
  )
  if (error instanceof RequestFailed) return error
  throw error
}

/** Replaces a stored state, as an operator's UPDATE does. */
export async function overwrite(
  storage: ObjectStorage,
  kind: string,
  key: string,
  state: object,
): Promise<void> {
  const [row] = await storage.read(kind, [key], false)
  if (row instanceof Error) throw row
  const change = { key, expectedVersion: row?.version, state: JSON.stringify(state), alarm: undefined }
  assert.deepEqual(await storage.write(kind, [change], `operator ${Math.random()}`), [true])
}
