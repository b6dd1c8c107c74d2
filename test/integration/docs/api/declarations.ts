/** The public declarations of the entry points, and their doc comments. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { root } from '../pages.ts'

export type Named = ts.Declaration & { name: ts.Identifier }

/** With slashes, which TypeScript also uses on Windows. */
const ROOT = root.replaceAll('\\', '/')

const { paths } = JSON.parse(readFileSync(join(root, 'tsconfig.json'), 'utf8')).compilerOptions
export const entryPoints = Object.entries<string[]>(paths).map(([name, [file]]) => [name, join(root, file)])
const program = ts.createProgram(
  entryPoints.map(([, file]) => file),
  {
    target: ts.ScriptTarget.ES2023,
    lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
    module: ts.ModuleKind.NodeNext,
    types: [],
    strict: true,
    allowImportingTsExtensions: true,
  },
)
export const checker = program.getTypeChecker()

export const pathOf = (node: ts.Node) => node.getSourceFile().fileName.slice(ROOT.length + 1)
export const isOurs = (node: ts.Node) => /^(src|workers)\//.test(pathOf(node))
export const isType = (node: ts.Node) => ts.isInterfaceDeclaration(node) || ts.isTypeAliasDeclaration(node)
export const isError = (node: ts.Node) =>
  ts.isClassDeclaration(node) && pathOf(node).startsWith('src/errors/')
export const nameOf = (node: ts.Declaration) =>
  ts.getNameOfDeclaration(node)?.getText().replaceAll("'", '') ?? ''
export const tagsOf = (node: ts.Node, name: string) =>
  ts.getJSDocTags(node).filter((tag) => tag.tagName.text === name)
export const commentOf = ({ comment }: ts.JSDoc | ts.JSDocTag) => ts.getTextOfJSDocComment(comment) ?? ''
export const oneLine = (text: string) => text.replace(/\s*\n\s*/g, ' ')

function isPublic(node: ts.Declaration): boolean {
  const isHidden = ts.getCombinedModifierFlags(node) & ts.ModifierFlags.NonPublicAccessibilityModifier
  // `@hidden` keeps a released declaration in the types, from which `@internal` would remove it.
  const isTagged = ['internal', 'hidden'].some((tag) => tagsOf(node, tag).length > 0)
  // Users cannot reach a member whose key is one of our own symbols.
  const hasPrivateName = /^(#|\[(?!Symbol\.))/.test(nameOf(node))
  // Every class has a name. Errors declare theirs only for minifiers.
  const isClassName = nameOf(node) === 'name' && ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Static
  return isOurs(node) && !isHidden && !hasPrivateName && !isTagged && !isClassName
}

/** The top-level declaration that a symbol stands for, if it is ours. */
export function declarationOf(symbol: ts.Symbol | undefined): Named | undefined {
  const target = symbol && symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol
  return target?.declarations?.find(
    (node): node is Named =>
      (isType(node) ||
        ts.isClassDeclaration(node) ||
        ts.isFunctionDeclaration(node) ||
        ts.isVariableDeclaration(node)) &&
      isPublic(node),
  )
}

/** The public members of a class or an interface, with inherited ones. An error has only its own. */
export function membersOf(node: ts.Declaration): ts.Declaration[] {
  const own = ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node) ? [...node.members] : []
  const statics = own.filter((one) => ts.getCombinedModifierFlags(one) & ts.ModifierFlags.Static)
  const calls = isError(node)
    ? []
    : own.filter((one) => ts.isConstructorDeclaration(one) || ts.isCallSignatureDeclaration(one))
  const properties = checker
    .getTypeAtLocation(node)
    .getProperties()
    .flatMap(({ declarations = [] }) => declarations.slice(0, 1))
    .map((first) => overloadsOf(first).at(-1) ?? first)
  return [...statics, ...calls, ...properties].filter(
    (one) => isPublic(one) && (!isError(node) || one.parent === node),
  )
}

/** The node with the doc comment. A method without one has that of the interface that it implements. */
export function documented(node: ts.Declaration): ts.Node {
  if (ts.getJSDocCommentsAndTags(node).length > 0 || !ts.isClassDeclaration(node.parent)) return node
  const bases = node.parent.heritageClauses?.flatMap(({ types }) => types) ?? []
  const inherited = bases.map(
    (base) => checker.getTypeAtLocation(base).getProperty(nameOf(node))?.declarations?.[0],
  )
  return inherited.find((one) => one !== undefined && isOurs(one)) ?? node
}

export function paragraphsOf(node: ts.Node): string[] {
  const comment = ts.getJSDocCommentsAndTags(node).findLast(ts.isJSDoc)
  const text = comment === undefined ? [] : commentOf(comment).split(/\n\s*\n/)
  // Lists and indented blocks keep their lines.
  const paragraphs = text.map((one) => (/^( {4}|- )/m.test(one) ? one : oneLine(one)))
  const defaults = tagsOf(node, 'default').map((tag) => `Default: ${oneLine(commentOf(tag))}.`)
  const deprecations = tagsOf(node, 'deprecated').map((tag) => `Deprecated. ${oneLine(commentOf(tag))}`)
  return [...paragraphs, ...defaults, ...deprecations].filter((one) => one !== '')
}

export function hasMembers(node: ts.Node): node is ts.ClassDeclaration | ts.InterfaceDeclaration {
  return ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node)
}

export const exported = entryPoints.flatMap(([entryPoint, file]) => {
  const source = program.getSourceFile(file)
  const module = source && checker.getSymbolAtLocation(source)
  const nodes = (module ? checker.getExportsOfModule(module) : []).map(declarationOf)
  return nodes.filter((node) => node !== undefined).map((node) => ({ entryPoint, node }))
})

/** A type that users cannot import. A class is part of the API as soon as users get an instance. */
export function isInternal(node: Named): boolean {
  return isType(node) && !exported.some((one) => one.node === node)
}

/** Our own types that a declaration names outside its body. */
export function referencesOf(node: ts.Node): Named[] {
  if (ts.isBlock(node)) return []
  const name = ts.isTypeReferenceNode(node) ? node.typeName : undefined
  const found = [name && declarationOf(checker.getSymbolAtLocation(name))].filter((one) => one !== undefined)
  ts.forEachChild(node, (child) => void found.push(...referencesOf(child)))
  return [...new Set(found)]
}

/** The overloads of a method with the option `stream`. The reference begins with the last, general one. */
export function overloadsOf(node: ts.Declaration): ts.Declaration[] {
  if (!ts.isClassDeclaration(node.parent)) return []
  const all = node.parent.members.filter(
    (one) => ts.isMethodDeclaration(one) && !one.body && nameOf(one) === nameOf(node) && isPublic(one),
  )
  return all[0]?.getText().includes('StreamOption') ? all : []
}

/** The further overloads of a function that each have a doc comment, such as the forms of `objects()`. */
export function laterSignaturesOf(node: ts.Declaration): ts.Declaration[] {
  if (!ts.isFunctionDeclaration(node)) return []
  return node
    .getSourceFile()
    .statements.filter(ts.isFunctionDeclaration)
    .filter(
      (one) => one !== node && !one.body && nameOf(one) === nameOf(node) && paragraphsOf(one).length > 0,
    )
}
