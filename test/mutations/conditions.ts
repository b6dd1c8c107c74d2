/** Finds the conditions of a source file, and compiles it so that each can be removed at run time. */
import ts from 'typescript'

/** One removed condition: it always has the value `forced`. */
export interface Mutant {
  /** `function: condition -> value`. It has no line number, so it outlasts edits elsewhere. */
  name: string
  line: number
  forced: boolean
}

/** The global function through which each condition passes: `(mutant, forced, value) => value`. */
export const SWITCH = '__mutant'

const { AmpersandAmpersandToken: AND, BarBarToken: OR } = ts.SyntaxKind

function withoutParentheses(node: ts.Node): ts.Node {
  return ts.isParenthesizedExpression(node) ? withoutParentheses(node.expression) : node
}

function operatorOf(node: ts.Node): ts.SyntaxKind | undefined {
  const inner = withoutParentheses(node)
  return ts.isBinaryExpression(inner) ? inner.operatorToken.kind : undefined
}

function exits(statement: ts.Statement | undefined): boolean {
  if (statement === undefined) return false
  if (ts.isBlock(statement)) return exits(statement.statements.at(-1))
  return (
    ts.isReturnStatement(statement) ||
    ts.isThrowStatement(statement) ||
    ts.isBreakOrContinueStatement(statement)
  )
}

/**
 * The values that remove `node` if it is a condition. A guard is never taken, any other `if` never
 * or always, and an operand gets the value that leaves the decision to the other operands.
 */
function forcedValues(node: ts.Node): boolean[] {
  const { parent } = node
  let values: boolean[] = []
  if (ts.isIfStatement(parent) && parent.expression === node) {
    values = exits(parent.thenStatement) && parent.elseStatement === undefined ? [false] : [false, true]
  } else if (ts.isBinaryExpression(parent) && parent.operatorToken !== node) {
    if (parent.operatorToken.kind === AND) values = [true]
    if (parent.operatorToken.kind === OR) values = [false]
  }
  // A test that notices the loss of one operand also notices the loss of all.
  return values.filter((value) => operatorOf(node) !== (value ? AND : OR))
}

function functionName(node: ts.Node): string {
  const owner = ts.findAncestor(
    node,
    (one) => ts.isClassElement(one) || ts.isFunctionDeclaration(one) || ts.isSourceFile(one.parent),
  )
  if (owner === undefined) return 'module'
  if (ts.isConstructorDeclaration(owner)) return 'constructor'
  const named = ts.isVariableStatement(owner) ? owner.declarationList.declarations[0] : owner
  return ts.getNameOfDeclaration(named as ts.Declaration)?.getText() ?? 'module'
}

/** Returns the mutants of a source text, and the text with a switch around each condition. */
export function instrument(text: string): { mutants: Mutant[]; text: string } {
  const tree = ts.createSourceFile('target.ts', text, ts.ScriptTarget.ES2023, true)
  const mutants: Mutant[] = []
  const repeats = new Map<string, number>()
  let result = ''
  let copied = 0
  const insert = (position: number, code: string): void => {
    result += text.slice(copied, position) + code
    copied = position
  }
  const visit = (node: ts.Node): void => {
    const values = forcedValues(node)
    for (const forced of values) {
      const name = `${functionName(node)}: ${node.getText().replace(/\s+/g, ' ')} -> ${forced}`
      const count = (repeats.get(name) ?? 0) + 1
      repeats.set(name, count)
      const line = tree.getLineAndCharacterOfPosition(node.getStart()).line + 1
      insert(node.getStart(), ` ${SWITCH}(${mutants.length}, ${forced}, `)
      mutants.push({ name: count === 1 ? name : `${name} (${count})`, line, forced })
    }
    ts.forEachChild(node, visit)
    if (values.length > 0) insert(node.getEnd(), ')'.repeat(values.length))
  }
  ts.forEachChild(tree, visit)
  return { mutants, text: result + text.slice(copied) }
}
