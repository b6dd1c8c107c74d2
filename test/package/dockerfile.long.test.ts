/** The Dockerfile of the guide, replayed without Docker in a project that was set up as the README says. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { FOLKMOOT_KEY, GUIDE, onLoopback } from '../integration/docs/examples/programs.ts'
import { startLocal } from '../integration/workers/share/local-members.ts'
import { eventually } from '../support/eventually.ts'
import { addressOf } from '../support/local.ts'
import { withoutNamespaces } from '../support/networks/virtual-network.ts'
import { isRunning, kill, killAtExit } from '../support/processes/child-process.ts'
import { withoutProgram } from '../support/tools.ts'
import { blockUnder, folderIn, root, run, tarball, withoutRegistry } from './installations.ts'

const skip = withoutNamespaces || withoutProgram('tini') || (await withoutRegistry())
const PATH = `${dirname(process.execPath)}:${process.env.PATH}`

/** Holds the program before its first line, until its input ends. */
const HOLD =
  "--import=data:text/javascript,console.log('loading');for%20await(const%20_%20of%20process.stdin);"

/** Runs the steps in `image`. Returns the variables and the command of the container. */
async function build(context: string, image: string) {
  const env: Record<string, string> = { PATH }
  const command: string[] = []
  for (const line of blockUnder('Dockerfile', 'dockerfile', GUIDE).trim().split('\n')) {
    const [, step, rest] = /^(\w+) (.*)$/.exec(line) ?? assert.fail(line)
    if (step === 'COPY') await run('sh', ['-ec', `cp -a ${rest.replace(/\.\/$/, image)}`], { cwd: context })
    else if (step === 'ENV') env[rest.split('=')[0]] = rest.split('=')[1]
    else if (step === 'ENTRYPOINT' || step === 'CMD') command.push(...JSON.parse(rest))
    // This machine stands for the base image with its Debian packages.
    else if (step === 'RUN' && rest.startsWith('apt-get')) assert.match(rest, /install -y .*\btini\b/)
    else if (step === 'RUN') await run('sh', ['-ec', rest], { cwd: image, env })
    else assert.match(step, /^(FROM|WORKDIR|USER)$/)
  }
  return { env, command }
}

test('the image starts, and as process 1 ends on SIGTERM, also during its start', { skip }, async (t) => {
  const [host, image] = [folderIn(t, tmpdir()), folderIn(t, tmpdir())]
  // The package stands for a built checkout.
  const [checkout, project] = [join(host, 'folkmoot'), join(host, 'first')]
  mkdirSync(checkout)
  await run('tar', ['-xf', await tarball(), '--strip-components=1'], { cwd: checkout })
  const install = blockUnder('First program', 'sh', 'README.md')
  await run('sh', ['-ec', `npm pkg delete scripts\n${install}`], { cwd: checkout, env: { PATH } })
  cpSync(join(root, 'docs', 'examples', 'server.mjs'), join(project, 'server.mjs'))
  const { env, command } = await build(project, image)
  rmSync(host, { recursive: true })

  const peer = await startLocal(t, { label: 'web.production', encryptionKeys: [FOLKMOOT_KEY] })
  const settings = { ENVIRONMENT: 'production', FOLKMOOT_KEY, SEEDS: addressOf(peer), DRAIN_DELAY_MS: '0' }
  const stopsAfter = async (text: string, extra: Record<string, string>) => {
    const variables = { ...env, ...settings, ...(await onLoopback()).env, ...extra }
    const child = spawn('unshare', ['--pid', '--kill-child', ...command], { cwd: image, env: variables })
    killAtExit(child)
    t.after(() => kill(child))
    let output = ''
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (output += data))
    await eventually(text, () => output.includes(text) || !isRunning(child))
    assert.ok(output.includes(text), output)
    const [first] = readFileSync(`/proc/${child.pid}/task/${child.pid}/children`, 'utf8').split(' ')
    process.kill(Number(first || assert.fail('no process 1')), 'SIGTERM')
    child.stdin.on('error', () => undefined).end()
    await eventually(
      () => `it exits: ${output}`,
      () => !isRunning(child),
    )
    return child.exitCode
  }
  assert.equal(await stopsAfter('web is ready: joined', { NAME: 'web' }), 0)
  await peer.waitFor({ name: 'web', status: 'left' }, 1)
  await stopsAfter('loading', { NAME: 'early', NODE_OPTIONS: HOLD })
  assert.equal(env.NODE_ENV, 'production')
})
