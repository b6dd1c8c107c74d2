/** Events around the start and the exit of a process, judged by `EventRule`. No packet is lost. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JudgedCluster } from './judged-cluster.ts'

test('delivers an event that is sent right after create(), after a rolling restart', async (t) => {
  const cluster = await JudgedCluster.start(t, 3, { weather: { delay: [5, 10] } })
  const members = [...cluster.sim.nodes]
  const seeds = members.map(({ address }) => address)
  for (const member of members) {
    cluster.send(member, 'earlier')
    await cluster.replace(member, { seeds })
  }
  cluster.program = (recorder) => recorder.send('started')
  const [newcomer] = await cluster.sim.start(1, { seeds })
  await cluster.judge()
  for (const member of members) assert.equal(cluster.delivered(member, 'started'), 1)
  assert.equal(cluster.delivered(newcomer, 'earlier'), 0, 'old events stay ignored')
  assert.equal(cluster.lost, 0)
})

for (const delay of [300, 20_000]) {
  test(`delivers an event that is sent while the seeds take ${delay} ms to resolve`, async (t) => {
    const cluster = await JudgedCluster.start(t, 1)
    const { sim } = cluster
    const seeds = [sim.nodes[0].address]
    cluster.send(sim.nodes[0], 'earlier')
    const [second] = await sim.start(1, { seeds })
    await sim.advance('1s')
    const readyAt = sim.now + delay
    const lookUp = () => new Promise<string[]>((resolve) => setTimeout(resolve, readyAt - sim.now, seeds))
    cluster.program = (recorder) => recorder.send('deploy')
    const [third] = await sim.start(1, { seeds: [lookUp] })
    await sim.advance(100)
    assert.equal(cluster.delivered(third, 'deploy'), 1, 'a member that is alone does not wait for the join')
    await sim.until(() => sim.isOneView)
    cluster.send(third, 'deploy')
    await cluster.judge()
    assert.equal(cluster.delivered(second, 'deploy'), 2)
    assert.equal(cluster.lost, 0)
  })
}

test('delivers the events of member-join listeners to a newcomer with several seeds', async (t) => {
  const cluster = await JudgedCluster.start(t, 5, { seed: 2, weather: { delay: [1, 8] } })
  const { sim } = cluster
  const seeds = sim.nodes.map(({ address }) => address)
  for (const member of sim.nodes)
    member.cluster.on('member-join', ({ members }) => cluster.send(member, `hello-${members[0].name}`))
  for (let i = 0; i < 4; i++) {
    await sim.start(1, { seeds })
    await sim.advance('5s')
  }
  await cluster.judge()
  for (const newcomer of sim.nodes.slice(5))
    assert.equal(cluster.delivered(newcomer, `hello-${newcomer.name}`), 5)
  assert.equal(cluster.lost, 0)
})

for (const restart of [false, true]) {
  test(`delivers the events that are sent right before shutdown({ restart: ${restart} })`, async (t) => {
    const cluster = await JudgedCluster.start(t, 2)
    const { sim } = cluster
    const members = [...sim.nodes]
    cluster.program = async (recorder, job) => {
      await job.join([members[0].address])
      for (let i = 0; i < 10; i++) await recorder.send('done')
      await job.shutdown({ restart })
      recorder.record({ type: 'exited', isFlushed: true })
    }
    for (let i = 0; i < 4; i++) {
      const [job] = await sim.start(1)
      await sim.advance('3s')
      assert.equal(job.isUp, false)
    }
    await cluster.judge()
    for (const member of members) assert.equal(cluster.delivered(member, 'done'), 40)
  })
}
