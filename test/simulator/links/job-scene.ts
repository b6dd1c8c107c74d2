/** What the tests of jobs and streams share. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type { Cluster, ClusterOptions, Reply, RequestFailed } from 'folkmoot'
import { simulate } from 'folkmoot/simulator'

export const sleep = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms))
export const never = () => new Promise<never>(() => undefined)
export const times = <Item>(count: number, make: (i: number) => Item) =>
  Array.from({ length: count }, (_, i) => make(i))

/** `texts` also has the parts before a failure. */
export async function readAll(
  parts: AsyncIterable<Reply> | Promise<AsyncIterable<Reply>>,
  texts: string[] = [],
) {
  for await (const part of await parts) texts.push(part.text())
  return texts
}

export async function scene(t: TestContext, options: ClusterOptions = {}, nodes = 3) {
  const warnings: string[] = []
  const ignore = () => undefined
  const logger = { debug: ignore, info: ignore, error: ignore, warn: (text: string) => warnings.push(text) }
  const sim = await simulate({ nodes, options: { ...options, logger } })
  t.after(() => sim.end())
  warnings.length = 0
  const [a, b, c] = sim.nodes.map(({ cluster }) => cluster)
  const failure = (call: Promise<unknown>) =>
    sim.settled(
      call.then(
        () => assert.fail('the call has succeeded'),
        (error: RequestFailed) => error,
      ),
    )
  const stat = async (cluster: Cluster, name: string) =>
    (await sim.settled(cluster.stats())).links[`links.${name}`]
  return { sim, a, b, c, failure, stat, warnings }
}
