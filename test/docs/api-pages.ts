/**
 * The pages of `docs/api/`, from the declarations and doc comments of the entry points. Each
 * function, method and option gets a heading, and so an anchor that does not change.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { anchorOf, root } from './pages.ts'

type Named = ts.Declaration & { name: ts.Identifier }

interface Entry {
  readonly page: string
  readonly node: Named
}

/** With slashes, which TypeScript also uses on Windows. */
const ROOT = root.replaceAll('\\', '/')
/** A call repeats its options, unless there are more than this. */
const MAX_REPEATED_OPTIONS = 10
/** The entry point `folkmoot` is too long for one page. A name goes to the first page that accepts it. */
const MAIN_PAGES: readonly [page: string, title: string, accepts: (node: Named) => boolean][] = [
  ['errors', 'Error classes', (node) => pathOf(node).startsWith('src/errors/')],
  ['typed', 'typed()', (node) => pathOf(node).startsWith('src/typed/')],
  ['cluster', 'Cluster and functions', (node) => !isType(node)],
  ['types', 'Options, events and other types', () => true],
]
/** What the entry points of all stores have in common. */
const LEAD_PAGE = ['lead', 'Leader election']

const { paths } = JSON.parse(readFileSync(join(root, 'tsconfig.json'), 'utf8')).compilerOptions
const entryPoints = Object.entries<string[]>(paths).map(([name, [file]]) => [name, join(root, file)])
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
const checker = program.getTypeChecker()

const pathOf = (node: ts.Node) => node.getSourceFile().fileName.slice(ROOT.length + 1)
const isOurs = (node: ts.Node) => /^(src|workers)\//.test(pathOf(node))
const isType = (node: ts.Node) => ts.isInterfaceDeclaration(node) || ts.isTypeAliasDeclaration(node)
const isError = (node: ts.Node) => ts.isClassDeclaration(node) && pathOf(node).startsWith('src/errors/')
const nameOf = (node: ts.Declaration) => ts.getNameOfDeclaration(node)?.getText().replaceAll("'", '') ?? ''
const tagsOf = (node: ts.Node, name: string) =>
  ts.getJSDocTags(node).filter((tag) => tag.tagName.text === name)
const commentOf = ({ comment }: ts.JSDoc | ts.JSDocTag) => ts.getTextOfJSDocComment(comment) ?? ''
const oneLine = (text: string) => text.replace(/\s*\n\s*/g, ' ')
const withoutUndefined = (type: string) => type.replace(/ \| undefined$/, '')
const fence = (info: string, code: string) => `\`\`\`${info}\n${code}\n\`\`\``

function isPublic(node: ts.Declaration): boolean {
  const isHidden = ts.getCombinedModifierFlags(node) & ts.ModifierFlags.NonPublicAccessibilityModifier
  // `@hidden` keeps a released declaration in the types, from which `@internal` would remove it.
  const isTagged = ['internal', 'hidden'].some((tag) => tagsOf(node, tag).length > 0)
  return isOurs(node) && !isHidden && !nameOf(node).startsWith('#') && !isTagged
}

/** The top-level declaration that a symbol stands for, if it is ours. */
function declarationOf(symbol: ts.Symbol | undefined): Named | undefined {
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

const pageNameOf = (entryPoint: string) => entryPoint.slice('folkmoot/'.length).replace(/\W/g, '-')

function pageOf(entryPoint: string, node: Named): string {
  if (/^src\/(stores\/lead\/|errors\/stores)/.test(pathOf(node))) return LEAD_PAGE[0]
  if (entryPoint !== 'folkmoot') return pageNameOf(entryPoint)
  return (MAIN_PAGES.find(([, , accepts]) => accepts(node)) ?? MAIN_PAGES[0])[0]
}

function headingOf(node: Named): string {
  if (ts.isFunctionDeclaration(node)) return `${nameOf(node)}()`
  return `${ts.isClassDeclaration(node) ? 'Class' : isType(node) ? 'Type' : 'Constant'}: ${nameOf(node)}`
}

/** The public members of a class or an interface, with inherited ones. An error has only its own. */
function membersOf(node: Named): ts.Declaration[] {
  const own = ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node) ? [...node.members] : []
  const statics = own.filter((one) => ts.getCombinedModifierFlags(one) & ts.ModifierFlags.Static)
  const calls = isError(node)
    ? []
    : own.filter((one) => ts.isConstructorDeclaration(one) || ts.isCallSignatureDeclaration(one))
  const properties = checker
    .getTypeAtLocation(node)
    .getProperties()
    .flatMap(({ declarations = [] }) => declarations.slice(0, 1))
  return [...statics, ...calls, ...properties].filter(
    (one) => isPublic(one) && (!isError(node) || one.parent === node),
  )
}

/** The declaration without its body, comments and the `| undefined` of optional properties. */
function signatureOf(node: ts.Declaration): string {
  const body = 'body' in node ? node.body : 'initializer' in node ? node.initializer : undefined
  const text = node.getText().slice(0, body ? (body as ts.Node).getStart() - node.getStart() : undefined)
  const isUntyped =
    (ts.isVariableDeclaration(node) || ts.isPropertyDeclaration(node)) && node.type === undefined
  const inferred = isUntyped ? `: ${checker.typeToString(checker.getTypeAtLocation(node))}` : ''
  const indent = new RegExp(
    `^ {0,${node.getSourceFile().getLineAndCharacterOfPosition(node.getStart()).character}}`,
    'gm',
  )
  const bare = text.replace(/^((export|async|override|declare) )+/, '').replace(/\s*=?\s*$/, '')
  return (/^[^(]*\?:/.test(bare) ? withoutUndefined(bare) : bare).replace(indent, '') + inferred
}

/** The node with the doc comment. A method without one has that of the interface that it implements. */
function documented(node: ts.Declaration): ts.Node {
  if (ts.getJSDocCommentsAndTags(node).length > 0 || !ts.isClassDeclaration(node.parent)) return node
  const bases = node.parent.heritageClauses?.flatMap(({ types }) => types) ?? []
  const inherited = bases.map(
    (base) => checker.getTypeAtLocation(base).getProperty(nameOf(node))?.declarations?.[0],
  )
  return inherited.find((one) => one !== undefined && isOurs(one)) ?? node
}

function paragraphsOf(node: ts.Node): string[] {
  const comment = ts.getJSDocCommentsAndTags(node).findLast(ts.isJSDoc)
  const text = comment === undefined ? [] : commentOf(comment).split(/\n\s*\n/)
  // Lists and indented blocks keep their lines.
  const paragraphs = text.map((one) => (/^( {4}|- )/m.test(one) ? one : oneLine(one)))
  const defaults = tagsOf(node, 'default').map((tag) => `Default: ${oneLine(commentOf(tag))}.`)
  const deprecations = tagsOf(node, 'deprecated').map((tag) => `Deprecated. ${oneLine(commentOf(tag))}`)
  return [...paragraphs, ...defaults, ...deprecations].filter((one) => one !== '')
}

/** Our own types that a declaration names outside its body. */
function referencesOf(node: ts.Node): Named[] {
  if (ts.isBlock(node)) return []
  const name = ts.isTypeReferenceNode(node) ? node.typeName : undefined
  const found = [name && declarationOf(checker.getSymbolAtLocation(name))].filter((one) => one !== undefined)
  ts.forEachChild(node, (child) => void found.push(...referencesOf(child)))
  return [...new Set(found)]
}

function hasMembers(node: ts.Node): node is ts.ClassDeclaration | ts.InterfaceDeclaration {
  return ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node)
}

const exported = entryPoints.flatMap(([entryPoint, file]) => {
  const source = program.getSourceFile(file)
  const module = source && checker.getSymbolAtLocation(source)
  const nodes = (module ? checker.getExportsOfModule(module) : []).map(declarationOf)
  return nodes.filter((node) => node !== undefined).map((node) => ({ entryPoint, node }))
})

/** The exports of all entry points, and the types that these name. Each stands on one page. */
function collectEntries(): Map<ts.Node, Entry> {
  const entries = new Map<ts.Node, Entry>()
  const queue = [...exported]
  // The loop also visits what it appends.
  for (const { entryPoint, node } of queue) {
    if (entries.has(node)) continue
    entries.set(node, { page: pageOf(entryPoint, node), node })
    for (const named of (hasMembers(node) ? membersOf(node) : [node]).flatMap(referencesOf))
      queue.push({ entryPoint, node: named })
  }
  return entries
}

const entries = collectEntries()

function linkTo(node: Named): string {
  return `[\`${nameOf(node)}\`](${entries.get(node)?.page}.md#${anchorOf(headingOf(node))})`
}

function listItemOf(property: ts.Declaration): string {
  const text = paragraphsOf(property).map(oneLine).join(' ')
  const signature = oneLine(signatureOf(property).replace(/\/\*\*[\s\S]*?\*\//g, '')).replace(
    /^readonly /,
    '',
  )
  return `- \`${signature}\`${text && `: ${text}`}`
}

function throwsOf(node: ts.Node): string[] {
  const items = ts
    .getJSDocTags(node)
    .filter(ts.isJSDocThrowsTag)
    .map((tag) => {
      const links = (tag.typeExpression?.type.getText().split(' | ') ?? []).map((name) => {
        const error = exported.find((one) => nameOf(one.node) === name)
        return error ? linkTo(error.node) : `\`${name}\``
      })
      return `- ${links.join(' or ')}: ${oneLine(commentOf(tag))}`
    })
  return items.length === 0 ? [] : ['Errors:', items.join('\n')]
}

function optionsOf(node: ts.Declaration): string[] {
  const last = ts.isFunctionLike(node) ? node.parameters.at(-1) : undefined
  const type =
    last &&
    referencesOf(last).find((one) => ts.isInterfaceDeclaration(one) && /(Options|Filter)$/.test(nameOf(one)))
  const options = type ? membersOf(type) : []
  if (options.length === 0 || options.length > MAX_REPEATED_OPTIONS) return []
  return ['Options:', options.map(listItemOf).join('\n')]
}

function typeLinksOf(nodes: readonly ts.Node[]): string[] {
  const types = [...new Set(nodes.flatMap(referencesOf))]
  return types.length === 0 ? [] : [`Types: ${types.map(linkTo).join(', ')}`]
}

/** An example with the imports of the functions and classes of the package that it calls. */
function withImports(example: string): string {
  const isCalled = (name: string) => new RegExp(`(?<![\\w.])${name}(\\.create)?[(<]`).test(example)
  const used = exported.filter(({ node }) => !isType(node) && isCalled(nameOf(node)))
  const imports = [...new Set(used.map(({ entryPoint }) => entryPoint))].map((from) => {
    const names = used.filter(({ entryPoint }) => entryPoint === from).map(({ node }) => nameOf(node))
    return `import { ${names.join(', ')} } from '${from}'\n`
  })
  return imports.join('') + (imports.length === 0 || example.startsWith('import ') ? '' : '\n') + example
}

function bodyOf(node: ts.Declaration, signature = signatureOf(node)): string[] {
  const comment = documented(node)
  const examples = tagsOf(comment, 'example').map((tag) => fence('ts fragment', withImports(commentOf(tag))))
  return [
    fence('ts signature', signature),
    ...paragraphsOf(comment),
    ...optionsOf(node),
    ...throwsOf(comment),
    ...examples,
    ...typeLinksOf([node]),
  ]
}

/** Replaces the type parameters of a base class with the arguments that `owner` gives them. */
function signatureIn(owner: ts.ClassDeclaration | ts.InterfaceDeclaration, member: ts.Declaration): string {
  const base = owner.heritageClauses
    ?.flatMap(({ types }) => types)
    .find(({ expression }) => declarationOf(checker.getSymbolAtLocation(expression)) === member.parent)
  const parameters = base && hasMembers(member.parent) ? (member.parent.typeParameters ?? []) : []
  return [...parameters].reduce(
    (text, { name }, i) =>
      text.replace(new RegExp(`\\b${name.text}\\b`, 'g'), base?.typeArguments?.[i]?.getText() ?? name.text),
    signatureOf(member),
  )
}

function memberHeadingOf(owner: string, member: ts.Declaration): string {
  const isOfInstance =
    ts.isClassDeclaration(member.parent) && !(ts.getCombinedModifierFlags(member) & ts.ModifierFlags.Static)
  const subject = isOfInstance ? owner[0].toLowerCase() + owner.slice(1) : owner
  if (ts.isConstructorDeclaration(member)) return `new ${owner}()`
  if (ts.isCallSignatureDeclaration(member)) return `Calling ${owner}`
  return `${subject}.${nameOf(member)}${ts.isMethodDeclaration(member) || ts.isMethodSignature(member) ? '()' : ''}`
}

function sectionOf(node: Named): string[] {
  const heading = `## ${headingOf(node)}`
  if (!hasMembers(node)) return [heading, ...bodyOf(node)]
  const code = isError(node) ? /super\(\s*'(ERR_\w+)'/.exec(node.getText())?.[1] : undefined
  const bases = node.heritageClauses?.flatMap(({ token, types }) =>
    token === ts.SyntaxKind.ExtendsKeyword ? types : [],
  )
  // The members of our own bases are listed with the others.
  const foreign = (bases ?? []).filter(
    ({ expression }) => isError(node) || !declarationOf(checker.getSymbolAtLocation(expression)),
  )
  const facts = [
    ...foreign.map((base) => `Extends \`${oneLine(base.getText())}\`.`),
    ...(code ? [`Its \`code\` is \`${code}\`.`] : []),
  ]
  const members = membersOf(node)
  const hasOwnEntry = (member: ts.Declaration) =>
    !isError(node) &&
    (ts.isClassDeclaration(node) ||
      ts.isFunctionLike(member) ||
      /(Options|Filter|Events)$/.test(nameOf(node)))
  const fields = members.filter((member) => !hasOwnEntry(member))
  return [
    heading,
    ...paragraphsOf(node),
    facts.join(' '),
    fields.map(listItemOf).join('\n'),
    ...typeLinksOf(fields),
    ...members
      .filter(hasOwnEntry)
      .flatMap((member) => [
        `### ${memberHeadingOf(nameOf(node), member)}`,
        ...bodyOf(member, signatureIn(node, member)),
      ]),
  ]
}

const NOTICE = '<!-- Generated from the doc comments by `npm run docs`. Do not edit. -->'

function pageText(page: string, title: string): string {
  // Classes and functions come before the types that they use.
  const rank = (node: Named) =>
    nameOf(node) === 'Cluster' ? 0 : isType(node) ? 3 : ts.isFunctionDeclaration(node) ? 1 : 2
  const nodes = [...entries.values()].filter((entry) => entry.page === page).map(({ node }) => node)
  nodes.sort((a, b) => rank(a) - rank(b) || (nameOf(a) < nameOf(b) ? -1 : 1))
  const contents = nodes.map((node) => `[${nameOf(node)}](#${anchorOf(headingOf(node))})`).join(' · ')
  const elsewhere = exported.filter(
    ({ entryPoint, node }) => pageNameOf(entryPoint) === page && !nodes.includes(node),
  )
  const others =
    elsewhere.length === 0 ? '' : `It also exports ${elsewhere.map(({ node }) => linkTo(node)).join(', ')}.`
  const parts = [
    NOTICE,
    `# ${title}`,
    'Part of the [API reference](../reference/cluster.md).',
    contents,
    others,
    ...nodes.flatMap(sectionOf),
  ]
  return `${parts.filter((part) => part !== '').join('\n\n')}\n`
}

/** The text of each page, by its path from the root. */
export function apiPages(): Map<string, string> {
  const titles = [
    ...MAIN_PAGES.map(([page, title]) => [page, `folkmoot: ${title}`]),
    LEAD_PAGE,
    ...entryPoints.slice(1).map(([name]) => [pageNameOf(name), name]),
  ]
  return new Map(titles.map(([page, title]) => [`docs/api/${page}.md`, pageText(page, title)]))
}
