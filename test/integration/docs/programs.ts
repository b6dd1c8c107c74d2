/** The recipes of a page as files, and a process that runs one. */
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { eventually } from '../../support/eventually.ts'
import { blocksOf, linksOf, textOf } from './pages.ts'

/** Returns the code of each file. */
export function writeRecipes(guide: string, folder: string): Map<string, string> {
  const recipes = new Map<string, string>()
  for (const { code } of blocksOf(join('docs', 'guide', guide)).filter(({ info }) => info === 'js recipe')) {
    const [, name] = /^\/\/ (\S+\.mjs)\n/.exec(code) ?? []
    assert.ok(name, 'each recipe begins with the name of its file')
    recipes.set(name, code)
  }
  for (const { path } of linksOf(`docs/guide/${guide}`))
    if (/^docs\/examples\/.*\.mjs$/.test(path)) recipes.set(basename(path), textOf(path))
  for (const [name, code] of recipes) writeFileSync(join(folder, name), code)
  return recipes
}

export class Program {
  readonly child: ChildProcess
  output = ''

  constructor(t: { after(end: () => void): void }, file: string, ...args: string[]) {
    this.child = spawn(process.execPath, [file, ...args], { stdio: ['ignore', 'pipe', 'pipe'] })
    t.after(() => {
      this.child.kill('SIGKILL')
    })
    for (const stream of [this.child.stdout, this.child.stderr])
      stream?.setEncoding('utf8').on('data', (text: string) => {
        this.output += text
      })
  }

  prints(pattern: RegExp): Promise<RegExpExecArray> {
    const found = () => pattern.exec(this.output) ?? undefined
    return eventually(() => `${pattern} in ${this.output}`, found, { within: 60_000, every: 50 })
  }

  async address(): Promise<string> {
    return (await this.prints(/127\.0\.0\.1:\d+/))[0]
  }

  async ends(signal?: NodeJS.Signals): Promise<void> {
    const ended = once(this.child, 'exit')
    if (signal !== undefined) this.child.kill(signal)
    if (this.child.exitCode === null) await ended
    assert.equal(this.child.exitCode, 0, this.output)
  }
}
