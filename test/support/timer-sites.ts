/** Finds the timers in a source file that keep the process alive, and whether anything ends them early. */
import ts from 'typescript'
import type { Source } from './sources.ts'

const STARTS_TIMER = /^set(Timeout|Interval)$/
/** These return a function that cancels the timer. */
const STARTS_CANCELLABLE = /\.timer$|^TIMERS\.start$/
const SLEEPS = /(^|\.)sleep$/
const IN_BACKGROUND = /BACKGROUND_CLOCK|\.background\b/

export interface HoldingTimer {
  /** The places at which its file cancels it. A signal counts as one. */
  readonly cancellations: number
}

/** The variable or field that gets the result of the call. */
function nameOf({ parent }: ts.CallExpression): string | undefined {
  if (ts.isVariableDeclaration(parent)) return parent.name.getText()
  return ts.isBinaryExpression(parent) ? parent.left.getText() : undefined
}

/** A field is used in its whole file, and a variable in the block that declares it. */
function scopeOf(call: ts.CallExpression, name: string): ts.Node {
  const declares = (node: ts.Node) =>
    ts.isBlock(node) &&
    node.statements.some(
      (one) => ts.isVariableStatement(one) && one.declarationList.declarations[0].name.getText() === name,
    )
  return ts.findAncestor(call, declares) ?? call.getSourceFile()
}

/** How often the result of the call occurs in one of these patterns, in place of `$`. */
function usesOf(call: ts.CallExpression, ...patterns: string[]): number {
  const name = nameOf(call)
  if (name === undefined) return 0
  const text = scopeOf(call, name).getText()
  return patterns.reduce((sum, pattern) => sum + text.split(pattern.replace('$', name)).length - 1, 0)
}

/** Whether an `await` that rejects would skip the statement that clears the timer. */
function isSkippedByError(call: ts.CallExpression): boolean {
  const name = nameOf(call)
  if (name === undefined) return false
  let isSkipped = false
  const visit = (node: ts.Node): void => {
    if (ts.isBlock(node)) {
      const texts = node.statements
        .filter(({ pos }) => pos > call.end)
        .map((statement) => statement.getText())
      const clearing = texts.indexOf(`clearTimeout(${name})`)
      isSkipped ||= clearing > 0 && texts.slice(0, clearing).some((text) => /\bawait\b/.test(text))
    }
    ts.forEachChild(node, visit)
  }
  visit(scopeOf(call, name))
  return isSkipped
}

function holdingTimerOf(call: ts.CallExpression): HoldingTimer | undefined {
  const callee = call.expression.getText()
  const args = call.arguments.map((argument) => argument.getText()).join()
  if (STARTS_TIMER.test(callee)) {
    const isChained = ts.isPropertyAccessExpression(call.parent) && call.parent.name.text === 'unref'
    if (isChained || usesOf(call, '$.unref()') > 0) return undefined
    if (isSkippedByError(call)) return { cancellations: 0 }
    return { cancellations: usesOf(call, 'clearTimeout($)', 'clearInterval($)') }
  }
  if (STARTS_CANCELLABLE.test(callee)) return { cancellations: usesOf(call, '$()', '$?.()', '($)') }
  if (!SLEEPS.test(callee) || IN_BACKGROUND.test(callee) || args.includes('ref: false')) return undefined
  return { cancellations: /signal|ending/.test(args) ? 1 : 0 }
}

export function holdingTimersIn({ tree }: Source): HoldingTimer[] {
  const found: HoldingTimer[] = []
  const visit = (node: ts.Node): void => {
    const timer = ts.isCallExpression(node) ? holdingTimerOf(node) : undefined
    if (timer !== undefined) found.push(timer)
    ts.forEachChild(node, visit)
  }
  visit(tree)
  return found
}
