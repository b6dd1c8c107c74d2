/** Finds the mutants of a source file, and rewrites it so that each can be switched on at run time. */
import ts from 'typescript'

/** A small change of one expression. */
interface Change {
  kind: 'condition' | 'branch' | 'statement' | 'inversion' | 'operator' | 'extreme'
  label: string
  /** The code of the two results. `a` is the value of the expression, or `a` and `b` are its operands. */
  results: readonly [right: string, wrong: string]
}

export interface Mutant extends Change {
  source: string
  /** `function: expression -> label`. */
  name: string
  line: number
  node: ts.Node
}

/** The global function that chooses each result: `(mutant, right, wrong) => result`. */
export const SWITCH = '__mutant'

const COMPARISONS = ['===', '!==', '<', '<=', '>', '>=']
const OTHER_OPERATOR = new Map(
  Object.entries({
    '<': '<=',
    '<=': '<',
    '>': '>=',
    '>=': '>',
    '+': '-',
    '-': '+',
    '*': '/',
    '/': '*',
    '%': '*',
  }),
)
const OTHER_EXTREME = new Map(Object.entries({ 'Math.min': 'Math.max', 'Math.max': 'Math.min' }))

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

function forced(kind: Change['kind'], value: boolean): Change {
  return { kind, label: String(value), results: ['a', `Boolean(a) === ${value} ? a : ${value}`] }
}

function isBoolean(node: ts.Node): boolean {
  if (ts.isBinaryExpression(node)) return COMPARISONS.includes(node.operatorToken.getText())
  if (ts.isPrefixUnaryExpression(node)) return node.operator === ts.SyntaxKind.ExclamationToken
  return node.kind === ts.SyntaxKind.TrueKeyword || node.kind === ts.SyntaxKind.FalseKeyword
}

/** The changes of a node, from the outermost to the innermost. */
function* changesOf(node: ts.Node): Generator<Change> {
  const { parent } = node
  // The top level of a module has run before a mutant is switched on.
  if (!ts.findAncestor(parent, (one) => ts.isFunctionLike(one) || ts.isClassLike(one))) return
  for (const value of forcedValues(node)) yield forced('condition', value)
  if (ts.isConditionalExpression(parent) && parent.condition === node)
    yield* [forced('branch', false), forced('branch', true)]
  if (ts.isExpressionStatement(parent) && !node.getText().startsWith('super('))
    yield { kind: 'statement', label: 'removed', results: ['true', 'false'] }
  if (isBoolean(node)) yield { kind: 'inversion', label: 'inverted', results: ['a', '!a'] }
  const extreme = ts.isPropertyAccessExpression(node) && OTHER_EXTREME.get(node.getText())
  if (extreme) yield { kind: 'extreme', label: extreme, results: ['a', extreme] }
  const operator = ts.isBinaryExpression(node) ? node.operatorToken.getText() : ''
  const other = OTHER_OPERATOR.get(operator)
  if (other) yield { kind: 'operator', label: other, results: [`a ${operator} b`, `a ${other} b`] }
}

export function mutantsOf(source: string, text: string): Mutant[] {
  const tree = ts.createSourceFile(source, text, ts.ScriptTarget.ES2023, true)
  const mutants: Mutant[] = []
  const visit = (node: ts.Node): void => {
    if (ts.isTypeNode(node)) return
    for (const change of changesOf(node)) {
      const name = `${functionName(node)}: ${node.getText().replace(/\s+/g, ' ')} -> ${change.label}`
      const line = tree.getLineAndCharacterOfPosition(node.getStart()).line + 1
      mutants.push({ ...change, source, name, line, node })
    }
    ts.forEachChild(node, visit)
  }
  ts.forEachChild(tree, visit)
  return mutants
}

/**
 * Returns the text of each source file with a switch for each of its mutants. These are in the order of
 * `mutantsOf()`, and their indexes are their numbers.
 */
export function instrument(mutants: readonly Mutant[]): Map<string, string> {
  const numbersOf = new Map<ts.Node, number[]>()
  for (const [number, { node }] of mutants.entries())
    numbersOf.set(node, [...(numbersOf.get(node) ?? []), number])
  const rewrite = (tree: ts.SourceFile): string => {
    let [result, switches, copied] = ['', '', 0]
    const commas = new Set<ts.Node>()
    const put = (code: string, start: number, end = start): void => {
      result += tree.text.slice(copied, start) + code
      copied = end
    }
    const visit = (node: ts.Node): void => {
      const numbers = numbersOf.get(node) ?? []
      if (commas.has(node)) put(',', node.getStart(), node.getEnd())
      for (const number of numbers) {
        const { kind, results } = mutants[number]
        switches += `\nfunction ${SWITCH}${number}(a, b) { return ${SWITCH}(${number}, ${results.join()}) }`
        put(` ${SWITCH}${number}(${kind === 'statement' ? ') && (' : ''}`, node.getStart())
        if (kind === 'operator' && ts.isBinaryExpression(node)) commas.add(node.operatorToken)
      }
      ts.forEachChild(node, visit)
      if (numbers.length > 0) put(')'.repeat(numbers.length), node.getEnd())
    }
    ts.forEachChild(tree, visit)
    return result + tree.text.slice(copied) + switches
  }
  const trees = new Set(mutants.map(({ node }) => node.getSourceFile()))
  return new Map([...trees].map((tree) => [tree.fileName, rewrite(tree)]))
}
