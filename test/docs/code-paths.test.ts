/**
 * The path of a request that docs/development.md draws: each function is where the drawing
 * says, and calls the next one.
 */
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { root, textOf } from './pages.ts'

interface Step {
  file: string
  name: string
  /** How the way comes here from the function above. */
  by: 'call' | 'time' | { mail: string }
}

/**
 * Reads the drawing: `FILE NAME what it does` for a function, `--- MAIL --->` for mail to the next
 * one, `(WHAT)` for time that passes.
 */
function stepsIn(page: string): Step[] {
  const [, drawing] = /^## The path of a request\n[^#]*?```text\n([^`]*)```/m.exec(page) ?? assert.fail()
  const steps: Step[] = []
  let by: Step['by'] = 'call'
  for (const line of drawing.trimEnd().split('\n')) {
    const [, sent] = /^\s*--- (\S+) --->/.exec(line) ?? []
    const [, file, name] = /^(\S+\.ts)\s+(#?\w+)\s+\w/.exec(line) ?? []
    if (sent !== undefined) by = { mail: sent }
    else if (/^\s+\(.*\)$/.test(line)) by = 'time'
    else {
      assert.ok(file !== undefined, `a line that is no step: ${line}`)
      steps.push({ file, name, by })
      by = 'call'
    }
  }
  return steps
}

function sourceOf(file: string): string {
  const path = ['src', '.'].map((folder) => join(root, folder, file)).find((one) => existsSync(one))
  assert.ok(path !== undefined, `${file} does not exist`)
  return readFileSync(path, 'utf8')
}

function defines(source: string, name: string): boolean {
  return new RegExp(
    `^\\s*(export |protected |async |override |static |readonly |function )*${name}(<.*>)?( = )?\\(`,
    'm',
  ).test(source)
}

test('draws the path of a request as it is', () => {
  const steps = stepsIn(textOf('docs/development.md'))
  assert.ok(steps.length >= 8, `${steps.length} steps`)
  for (const [i, { file, name, by }] of steps.entries()) {
    const source = sourceOf(file)
    assert.ok(defines(source, name), `${file} has no function ${name}`)
    if (i === 0 || by === 'time') continue
    const before = steps[i - 1]
    const caller = sourceOf(before.file)
    if (by === 'call') {
      // A private function may also be handed over as a callback.
      const call = name.startsWith('#') ? `this.${name}` : `.${name}(`
      assert.ok(caller.includes(call) || caller.includes(` ${name}(`), `${before.file} does not call ${name}`)
    } else {
      assert.ok(caller.includes(`type: '${by.mail}'`), `${before.file} sends no mail ${by.mail}`)
      assert.ok(new RegExp(`(case|===|!==) '${by.mail}'`).test(source), `${file} receives no mail ${by.mail}`)
    }
  }
})
