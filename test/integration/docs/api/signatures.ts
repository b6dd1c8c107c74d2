/** Declarations as the reference prints them: without bodies, and without the names that only the source has. */
import ts from 'typescript'
import {
  checker,
  declarationOf,
  hasMembers,
  isInternal,
  isOurs,
  membersOf,
  type Named,
  nameOf,
  oneLine,
  referencesOf,
} from './declarations.ts'

/** What is printed for the internal types whose definitions would not help a reader. */
const STAND_INS: Readonly<Record<string, (typeArguments: string[]) => string>> = {
  Namespace: () => "import('socket.io').Namespace",
  PooledClient: () => "import('pg').PoolClient",
  Optional: ([values]) => `Partial<${values}>`,
  NarrowedEvent: ([event, type]) => `${event} & { type: ${type} }`,
  EventName: ([schemas]) => `keyof ${schemas}['events']`,
  QueryName: ([schemas]) => `keyof ${schemas}['queries']`,
  Topic: ([schemas]) => `keyof ${schemas}['topics']`,
  SchemaInput: () => 'Input',
  SchemaOutput: () => 'Output',
  ArgumentsOf: () => 'Arguments',
  Single: () => 'Result',
  ResultOf: () => 'Result',
  PartOf: () => 'Part',
  NameOf: ([table]) => `keyof ${table}`,
  Converted: () => 'object',
  Sent: ([value, options]) => `value: ${value},\n    options?: ${options},`,
  Answer: ([value]) => `${value} | undefined | Promise<${value} | undefined>`,
}

/** The printed names that the language, other packages or the introduction of a page define. */
export const foreignNames = new Set(['Symbol', 'Partial', 'Input', 'Output', 'Arguments', 'Result', 'Part'])

/** The text that replaces each type parameter. */
type Bindings = ReadonlyMap<string, string>

/** The source of a node up to the position `end`, with the replacements of this file. */
export function print(node: ts.Node, bindings: Bindings = new Map(), end = node.end): string {
  const replacement = replacementOf(node, bindings)
  if (replacement !== undefined) return replacement
  const source = node.getSourceFile().text
  let text = ''
  let position = node.getStart()
  ts.forEachChild(node, (child) => {
    if (child.end > end) return
    text += source.slice(position, child.getStart()) + print(child, bindings)
    position = child.end
  })
  return text + source.slice(position, end)
}

function replacementOf(node: ts.Node, bindings: Bindings): string | undefined {
  if (ts.isTypeReferenceNode(node)) return referenceText(node, bindings)
  if (ts.isConditionalTypeNode(node) && isOnlyForAny(node.falseType)) return print(node.trueType, bindings)
  if (ts.isParameter(node)) return parameterText(node, bindings)
  const isDerived =
    (ts.isTypeOperatorNode(node) || ts.isIndexedAccessTypeNode(node)) && node.getText().includes('typeof ')
  return isDerived ? inferredTypeOf(node) : undefined
}

/** A last branch `T[keyof T]` applies only to `any`, which TypeScript substitutes when it compares overloads. */
function isOnlyForAny(branch: ts.TypeNode): boolean {
  return /^(\w+)\[keyof \1\]$/.test(branch.getText())
}

/** A type parameter whose name begins with `_` only makes the overloads of a method alike. */
const UNUSED_TYPE_PARAMETER = /<_\w+ extends [^<>]*>|, _\w+ extends [^<>]*(?=>)/

function inferredTypeOf(node: ts.Node): string {
  const { InTypeAlias, NoTruncation, UseSingleQuotesForStringLiteralType } = ts.TypeFormatFlags
  const flags = InTypeAlias | NoTruncation | UseSingleQuotesForStringLiteralType
  return checker.typeToString(checker.getTypeAtLocation(node), undefined, flags)
}

function referenceText(node: ts.TypeReferenceNode, bindings: Bindings): string | undefined {
  const written = node.typeName.getText()
  const symbol = checker.getSymbolAtLocation(node.typeName)
  const target = declarationOf(symbol)
  if (target === undefined) {
    const original = symbol && symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol
    if (!original?.declarations?.some(isOurs)) foreignNames.add(written.split('.')[0])
    return bindings.get(written)
  }
  const name = nameOf(target)
  // The client renames the types of the main entry point, since it has its own with the same names.
  if (!isInternal(target)) return written === name ? undefined : `import('folkmoot').${name}`
  if (name in STAND_INS) return STAND_INS[name](node.typeArguments?.map((one) => print(one, bindings)) ?? [])
  if (node.typeArguments !== undefined) return undefined
  if (ts.isTypeAliasDeclaration(target)) return print(target.type).replace(/^\| /, '')
  return `{ ${membersOf(target)
    .map((member) => fieldOf(member))
    .join('; ')} }`
}

function parameterText(node: ts.ParameterDeclaration, bindings: Bindings): string {
  const type = node.type === undefined ? inferredTypeOf(node) : print(node.type, bindings)
  // The stand-in for a tuple of parameters has their names.
  if (ts.isArrayBindingPattern(node.name)) return type
  const patternName = type.includes('Options') ? 'options' : type.toLowerCase()
  const name = ts.isIdentifier(node.name) ? node.name.text.replace(/^_/, '') : patternName
  const value = node.initializer && literalOf(node.initializer)
  if (value !== undefined) return `${name}: ${type} = ${value}`
  return `${node.dotDotDotToken ? '...' : ''}${name}${node.questionToken || node.initializer ? '?' : ''}: ${type}`
}

/** A default that is a string or a number. Other defaults belong in the doc comment. */
function literalOf(value: ts.Expression): string | undefined {
  return checker.getTypeAtLocation(value).isLiteral() ? inferredTypeOf(value) : undefined
}

/** The arguments that `owner` gives to the type parameters of the base that declares `member`. */
function bindingsOf(owner: Named, member: ts.Declaration): Bindings {
  if (!hasMembers(member.parent) || member.parent === owner) return new Map()
  const base = (hasMembers(owner) ? owner.heritageClauses : undefined)
    ?.flatMap(({ types }) => types)
    .find(({ expression }) => declarationOf(checker.getSymbolAtLocation(expression)) === member.parent)
  const bindings = new Map<string, string>()
  for (const [i, { name }] of member.parent.typeParameters?.entries() ?? []) {
    const argument = base?.typeArguments?.[i]
    const property = checker.getTypeAtLocation(owner).getProperty(nameOf(member))
    if (argument !== undefined) bindings.set(name.text, print(argument))
    else if (property && ts.isPropertySignature(member) && member.type?.getText() === name.text)
      bindings.set(name.text, checker.typeToString(checker.getTypeOfSymbol(property)))
  }
  return bindings
}

/** The declaration without its body and the `| undefined` of optional properties. */
export function signatureOf(node: ts.Declaration, owner?: Named): string {
  const isValue = ts.isVariableDeclaration(node) || ts.isPropertyDeclaration(node)
  const body = isValue ? node.initializer : node.getChildren().find(ts.isBlock)
  const inferred = isValue && node.type === undefined ? `: ${inferredTypeOf(node)}` : ''
  const { character: indent } = node.getSourceFile().getLineAndCharacterOfPosition(node.getStart())
  const bare = print(node, owner && bindingsOf(owner, node), body?.getStart())
    .replace(/^((export|async|override|declare) )+\*?/, '')
    .replace(UNUSED_TYPE_PARAMETER, '')
    .replace(/\s*=?\s*$/, '')
    .replace(new RegExp(`^ {0,${indent}}`, 'gm'), '')
  return (/^[^(]*\?:/.test(bare) ? bare.replace(/ \| undefined$/, '') : bare) + inferred
}

/** The signature of a member in one line. */
export function fieldOf(member: ts.Declaration, owner?: Named): string {
  return oneLine(signatureOf(member, owner).replace(/\/\*\*[\s\S]*?\*\//g, '')).replace(/^readonly /, '')
}

/** The public types that the signatures of a node show. */
export function shownTypesOf(node: ts.Node): Named[] {
  const parts = hasMembers(node) ? membersOf(node) : [node]
  return parts.flatMap(referencesOf).flatMap((type) => {
    if (!isInternal(type)) return [type]
    return nameOf(type) in STAND_INS ? [] : shownTypesOf(type)
  })
}
