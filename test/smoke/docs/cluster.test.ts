/** The table of events in docs/reference/cluster.md, compared with the types of the sources. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import ts from 'typescript'
import { root, rowsOf, textOf } from '../../integration/docs/pages.ts'

/** With slashes, which TypeScript also uses on Windows. */
const SOURCES = join(root, 'src').replaceAll('\\', '/')

const options: ts.CompilerOptions = {
  target: ts.ScriptTarget.ES2023,
  module: ts.ModuleKind.NodeNext,
  // The types of Node and of the language would take most of the time.
  noLib: true,
  types: [],
  noEmit: true,
  allowImportingTsExtensions: true,
}
const host = ts.createCompilerHost(options)
const { fileExists } = host
host.fileExists = (file) => file.startsWith(SOURCES) && fileExists(file)
const program = ts.createProgram([join(SOURCES, 'cluster', 'event-types.ts')], options, host)
const checker = program.getTypeChecker()

function declarationOf(file: string, name: string): ts.ClassDeclaration | ts.InterfaceDeclaration {
  const found = program
    .getSourceFile(join(SOURCES, file))
    ?.statements.find(
      (node) => (ts.isClassDeclaration(node) || ts.isInterfaceDeclaration(node)) && node.name?.text === name,
    )
  assert.ok(found !== undefined, `${file} declares no ${name}`)
  return found as ts.ClassDeclaration | ts.InterfaceDeclaration
}

function fieldsOf(type: ts.TypeNode): string[] {
  return checker
    .getTypeFromTypeNode(type)
    .getProperties()
    .map(({ name }) => name)
}

const codeIn = (cell: string) => [...cell.matchAll(/`([^`]+)`/g)].map(([, code]) => code)

const [, events] = textOf('docs/reference/cluster.md').split('\n## Events\n').map(rowsOf)

test('lists each event of a cluster, with what its listeners get', () => {
  const declared = declarationOf('cluster/event-types.ts', 'ClusterEvents').members.map((event) => {
    assert.ok(ts.isPropertySignature(event) && event.type && ts.isTupleTypeNode(event.type))
    const name = event.name.getText().replaceAll("'", '')
    const [type] = event.type.elements
    // All events about members have one type, in which only an update has old values.
    const isWithout = type.getText() === 'MemberEvent' && name !== 'member-update'
    const hidden = ['type', ...(isWithout ? ['previous'] : [])]
    const fields = fieldsOf(type).filter((field) => !hidden.includes(field))
    return [name, ...fields.sort()].join(' ')
  })
  const rows = events.filter(([name]) => name.startsWith('[`'))
  assert.deepEqual(
    rows.map(([name, , fields]) => [...codeIn(name), ...codeIn(fields).sort()].join(' ')).sort(),
    declared.sort(),
  )
})
