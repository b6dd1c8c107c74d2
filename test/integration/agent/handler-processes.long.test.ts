/** The processes around an event handler, with the agent as process 1 of a container, for each usual `/bin/sh`. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { readdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { folderOf } from '../../support/local.ts'
import { freePort, freshIp } from '../../support/networks/addresses.ts'
import { withoutMounts } from '../../support/platform.ts'
import { kill, killAtExit } from '../../support/processes/child-process.ts'
import { FOLKMOOT_CLI } from '../../support/processes/serf-agent.ts'
import { withoutProgram } from '../../support/tools.ts'

/** Each script runs once, when the agent has joined itself. `setup` is a command that changes the container. */
async function startContainer(
  t: TestContext,
  shell: string,
  scripts: string[],
  settings: object = {},
  setup = 'true',
) {
  const [folder, ip] = [folderOf(t), freshIp()]
  const handlers = scripts.map((script) => `member-join=${script}`)
  // A flag would put the scripts into the command line of the agent.
  writeFileSync(join(folder, 'agent.json'), JSON.stringify({ event_handlers: handlers, ...settings }))
  const addresses = [`-bind=${ip}:7946`, `-rpc-addr=${ip}:${await freePort(ip)}`]
  const agent = [
    process.execPath,
    FOLKMOOT_CLI,
    'agent',
    '-config-file=agent.json',
    '-log-level=debug',
    ...addresses,
  ]
  const withShell = [
    'sh',
    '-c',
    `${setup} && mount --bind "$0" "$1" && shift && exec "$@"`,
    shell,
    realpathSync('/bin/sh'),
  ]
  const namespaces = ['--pid', '--mount-proc', '--fork', '--kill-child']
  const child = spawn('unshare', [...namespaces, ...withShell, ...agent], {
    cwd: folder,
    env: { ...process.env, FOLKMOOT_SCRIPT: 'inherited' },
  })
  killAtExit(child)
  t.after(() => kill(child))
  let log = ''
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text) => (log += text))
  return {
    folder,
    /** Waits for this many lines that match, and returns the log. */
    async logs(line: RegExp, count: number): Promise<string> {
      const hasAll = () => log.split('\n').filter((one) => line.test(one)).length >= count
      await eventually(() => `${count} of ${line} in:\n${log}`, hasAll, { within: 60_000 })
      return log
    },
    /** The name and state of each child of the agent, such as `(sleep) Z`. It inherits all orphans. */
    children: () => childrenOf(childrenOf(String(child.pid))[0]).flatMap(nameAndStateOf),
  }
}

function childrenOf(pid: string): string[] {
  return readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? []
}

function nameAndStateOf(pid: string): string[] {
  try {
    return /\(.*\) \w/.exec(readFileSync(`/proc/${pid}/stat`, 'utf8')) ?? []
  } catch {
    return []
  }
}

for (const shell of ['/bin/dash', '/bin/bash', '/bin/busybox'])
  describe(`with ${shell}`, { skip: withoutMounts() || withoutProgram(shell) }, () => {
    test('a handler finds its text in no other command line, and not in its environment', async (t) => {
      const agent = await startContainer(t, shell, [
        `echo '/bin/grep -ls "once[.]sh" /proc/[0-9]*/cmdline > found; echo "instances: $(grep -c . found)."' > once.sh`,
        '/bin/sh once.sh',
        `/bin/grep -ls '일꾼-[0-9]' /proc/[0-9]*/cmdline > found; echo "count: $(grep -c . found)." # 일꾼-1`,
        'echo "variables: $(env | grep -c FOLKMOOT_SCRIPT), $0, $#, $PPID."',
      ])
      const log = await agent.logs(/script output/, 4)
      assert.deepEqual(log.match(/(?<=script output: )\w+: [^.]*\./g), [
        'instances: 1.',
        'count: 0.',
        'variables: 0, /bin/sh, 0, 1.',
      ])
    })

    test('a timeout ends all processes of a handler, and leaves no zombie of the shells around it', async (t) => {
      const scripts = [
        'exec /bin/sleep 600',
        'exec 2>/dev/null; /bin/sleep 600; touch continued',
        `trap '' TERM HUP INT; trap 'touch continued' EXIT; /bin/sleep 600 & /bin/sleep 600`,
        '/bin/sleep 600 &',
        // This process leaves the group, and keeps both pipes open.
        'exec 5<&0; /usr/bin/setsid /bin/sleep 600 <&5 & exec /bin/sleep 600',
      ]
      const agent = await startContainer(t, shell, scripts, { handler_timeout: '3s', handler_concurrency: 1 })
      const log = await agent.logs(/killed after 3000 ms/, scripts.length)
      // Only an init process can reap the children of a handler.
      const remaining = () => agent.children().filter((one) => one !== '(sleep) Z')
      await eventually(
        () => `only the daemon remains of ${remaining()}`,
        () => remaining().join() === '(sleep) S',
      )
      assert.deepEqual(readdirSync(agent.folder), ['agent.json'])
      assert.doesNotMatch(log, /script output: *\S/)
    })
  })

for (const [system, setup] of [
  ['cat', `mount --bind /dev/null "$(realpath /bin/cat)"`],
  ['a /proc of its own', 'umount /proc'],
])
  test(`a timeout ends a handler in a container without ${system}`, { skip: withoutMounts() }, async (t) => {
    const scripts = ['/bin/sleep 600; echo > continued']
    const agent = await startContainer(t, '/bin/sh', scripts, { handler_timeout: '2s' }, setup)
    await agent.logs(/killed after 2000 ms/, 1)
    await eventually('all have ended', () => agent.children().every((one) => one.endsWith(' Z')))
    assert.deepEqual(readdirSync(agent.folder), ['agent.json'])
  })
