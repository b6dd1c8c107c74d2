/** The programs of the README and of the tutorial, as their own text in real processes. */
import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { freshIp } from '../../support/networks/addresses.ts'
import { kill } from '../../support/processes/child-process.ts'
import { PostgresServer, WITHOUT_POSTGRES } from '../../support/servers/postgres-server.ts'
import { edit } from './deploys/application.ts'
import { startBystanders } from './examples/bystanders.ts'
import { skip } from './examples/instances.ts'
import { type Started, start } from './examples/programs.ts'
import { blocksOf, blockWith, textOf } from './pages.ts'

const ADDRESS = /127\.0\.0\.1:\d+(?=\n)/

async function stop(program: Started): Promise<void> {
  program.child.kill('SIGINT')
  await program.exits(0)
}

describe('the README', { skip }, () => {
  const COUNTER = blockWith('README.md', 'counters')
  const countsOf = ({ output }: Started) => Array.from(output().matchAll(/^\d+$/gm), Number)

  function countsOn(program: Started): Promise<unknown> {
    const before = countsOf(program).length
    return eventually(program.output, () => countsOf(program).length >= before + 2)
  }

  test('the count goes on while both instances are replaced', async (t) => {
    const programs = [start(t, COUNTER, { args: ['one'] })]
    for (const name of ['two', 'one', 'two']) {
      const [previous, staying] = [programs.at(-2), programs[programs.length - 1]]
      if (previous !== undefined) await stop(previous)
      await countsOn(staying)
      programs.push(start(t, COUNTER, { args: [name, await staying.prints(ADDRESS)] }))
      await countsOn(programs[programs.length - 1])
    }
    for (const program of programs.slice(-2)) await stop(program)

    const counts = programs.flatMap(countsOf).sort((a, b) => a - b)
    assert.deepEqual(
      counts,
      counts.map((_, i) => i + 1),
    )
    for (const { output } of programs.slice(0, -1)) assert.doesNotMatch(output(), /Error|Warning|Failed/)
  })

  test('one more line makes the count survive a crash', { skip: WITHOUT_POSTGRES }, async (t) => {
    const text = textOf('README.md')
    const [, line] = /`(storage: .*?)`/.exec(text) ?? assert.fail()
    const imports = Array.from(text.matchAll(/`([^`\n]+ from '[^`\n]+')`/g), ([, what]) => `import ${what}\n`)
    const code = imports.join('') + edit(COUNTER, '  initial:', `  ${line}\n$&`)
    const { ip, port } = await PostgresServer.start(t)
    const options = { args: ['one'], env: { PGHOST: ip, PGPORT: String(port), PGUSER: 'postgres' } }

    const first = start(t, code, options)
    await countsOn(first)
    await kill(first.child)
    const second = start(t, code, options)
    await countsOn(second)
    assert.ok(countsOf(second)[0] > Math.max(...countsOf(first)), second.output())
    await stop(second)
  })

  test('a member logs joins, leaves and failures', async (t) => {
    const code = blockWith('README.md', 'member-failed')
    const one = start(t, code, { args: ['one'] })
    const seed = await one.prints(ADDRESS)
    const [two, three] = ['two', 'three'].map((name) => start(t, code, { args: [name, seed] }))
    for (const name of ['two', 'three']) await one.prints(new RegExp(`^joined:.* ${name}`, 'm'))
    await two.prints(ADDRESS)
    await stop(two)
    await one.prints(/^left: two$/m)
    await kill(three.child)
    await one.prints(/^failed: three$/m)
  })
})

describe('the tutorial', { skip }, () => {
  const PAGE = 'docs/guide/getting-started.md'
  const blocks = blocksOf(PAGE)
  const steps = blocks.filter(({ info }) => info === 'js recipe').map(({ code }) => code)
  const shown = blocks.filter(({ info }) => info === 'text').map(({ code }) => code.trim())

  /** Its ports are fixed, so it gets an address of its own. */
  function tutorialOf(t: TestContext, code: string, env = {}) {
    const ip = freshIp()
    const get = async (url: string) => (await fetch(`http://${url.replace('127.0.0.1', ip)}`)).text()
    async function startInstance(number: number): Promise<Started> {
      const instance = start(t, code.replaceAll('127.0.0.1', ip), { args: [String(number)], env })
      await instance.prints(/^visits of ada: \d+$/m)
      return instance
    }
    return { ip, get, startInstance, visit: (number: number) => get(`${ip}:${3000 + number}/visit/ada`) }
  }

  test('prints what it shows, and counts on through a rolling deploy', async (t) => {
    const { ip, get, startInstance, visit } = tutorialOf(t, steps.join(''))
    const [first, second] = shown[0].split('\n').map((line) => new RegExp(`^${line}$`, 'm'))
    const one = await startInstance(1)
    await one.prints(first)
    await startBystanders(t, `${ip}:7951`)
    const two = await startInstance(2)
    await two.prints(second)
    for (const { code, output } of blocks.filter(({ info }) => info === 'sh')) {
      const responses = output?.split(/(?<=\n)/) ?? []
      for (const [i, [, url]] of [...code.matchAll(/^curl (.*)$/gm)].entries())
        assert.equal(await get(url), responses[i], url)
    }
    for (const instance of [one, two]) await instance.prints(/^visits of ada: 2$/m)

    await stop(two)
    for (const instance of [one, two]) await instance.prints(new RegExp(shown[2]))
    assert.equal(await visit(1), '3\n')
    const successor = await startInstance(2)
    await stop(one)
    assert.equal(await visit(2), '4\n')
    await successor.prints(/^visits of ada: 4$/m)
    await stop(successor)
  })

  test('counts on after both instances were killed', { skip: WITHOUT_POSTGRES }, async (t) => {
    const stored = steps.map((code) => (code.includes('objects(') ? blockWith(PAGE, 'DATABASE_URL') : code))
    const DATABASE_URL = (await PostgresServer.start(t)).url()
    const { startInstance, visit } = tutorialOf(t, stored.join(''), { DATABASE_URL })
    const instances = [await startInstance(1), await startInstance(2)]
    assert.deepEqual([await visit(1), await visit(2)], ['1\n', '2\n'])
    await Promise.all(instances.map(({ child }) => kill(child)))
    const restarted = await startInstance(2)
    assert.equal(await visit(2), '3\n')
    await stop(restarted)
  })
})
