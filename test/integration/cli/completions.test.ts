/** Completions in real shells: each loads its script and completes commands, flags and values. */
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { eventually } from '../../support/eventually.ts'
import { temporaryFolder } from '../../support/local.ts'
import { killAtExit } from '../../support/processes/child-process.ts'
import { run } from '../../support/processes/serf-agent.ts'
import { withoutProgram } from '../../support/tools.ts'

const folder = temporaryFolder('folkmoot-completions-')

async function scriptFor(shell: string): Promise<string> {
  const { stdout, exit } = await run('folkmoot', ['completion', shell])
  assert.equal(exit, 0)
  const file = join(folder, shell)
  writeFileSync(file, stdout)
  return file
}

/** The completions of a line, in every shell. */
const LINES: [string, string[]][] = [
  ['folkmoot mem', ['members']],
  ['folkmoot members -det', ['-detailed']],
  ['folkmoot force-leave -pr', ['-prune']],
  ['folkmoot agent -retry-m', ['-retry-max']],
  ['folkmoot keys rot', ['rotate']],
  ['folkmoot completion z', ['zsh']],
]

test('completes commands in bash', { skip: withoutProgram('bash') }, async () => {
  const file = await scriptFor('bash')
  for (const [line, wanted] of LINES) {
    const words = line.split(' ')
    const script = `. ${file}; COMP_WORDS=(${line}); COMP_CWORD=${words.length - 1}; _folkmoot; echo "\${COMPREPLY[*]}"`
    const { stdout } = spawnSync('bash', ['--norc', '-c', script], { encoding: 'utf8' })
    assert.deepEqual(stdout.trim().split(' '), wanted, line)
  }
})

test('completes commands in fish', { skip: withoutProgram('fish') }, async () => {
  const file = await scriptFor('fish')
  for (const [line, wanted] of LINES) {
    const { stdout } = spawnSync('fish', ['--no-config', '-c', `source ${file}; complete -C '${line}'`], {
      encoding: 'utf8',
    })
    const offered = stdout
      .trim()
      .split('\n')
      .map((one) => one.split('\t')[0])
    assert.deepEqual(offered, wanted, line)
  }
})

test('completes commands in zsh with the Tab key', {
  skip: withoutProgram('zsh') || withoutProgram('script'),
}, async (t) => {
  const file = await scriptFor('zsh')
  const child = spawn('script', ['-qefc', 'zsh -f -i', '/dev/null'], {
    env: { ...process.env, TERM: 'dumb', HOME: folder },
  })
  killAtExit(child)
  t.after(() => {
    child.kill('SIGKILL')
  })
  let shown = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    shown += text
  })
  child.stdin.write(`eval "$(cat ${file})"; echo rea''dy\n`)
  await eventually('the shell', () => shown.includes('ready'), { within: 30_000 })
  for (const [line, [wanted]] of LINES) {
    shown = ''
    // The key completes the word, which is then printed as an argument.
    child.stdin.write(`${line}\t`)
    await eventually(`${wanted} of ${line}, in ${shown}`, () => shown.includes(`${wanted} `), {
      within: 30_000,
    })
    child.stdin.write('\u0015')
  }
})

test('rejects other shells', async () => {
  const { stdout, exit } = await run('folkmoot', ['completion', 'tcsh'])
  assert.deepEqual([stdout, exit], ['Usage: folkmoot completion bash|zsh|fish\n', 1])
})
