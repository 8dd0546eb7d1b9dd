// Reads the public API from the compiled declaration files. TypeDoc needs the compiler API of TypeScript 6 or earlier,
// so this file asks the type checker of TypeScript 7 itself. Only this file uses that API.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { SyntaxKind } from 'typescript/ast'
import type { Node } from 'typescript/ast'
import { API, SymbolFlags } from 'typescript/sync'
import type { Checker, Project, Symbol as TypeScriptSymbol } from 'typescript/sync'
import { packageFile } from '../../src/base/package-files.ts'

/** One declaration of a symbol, such as one overload. */
export interface Signature {
  readonly text: string
  /** Its doc comment, without the comment markers. */
  readonly comment: string
}

export interface Member {
  readonly name: string
  readonly isMethod: boolean
  readonly signatures: readonly Signature[]
}

export interface Declaration {
  readonly kind: 'Class' | 'Function' | 'Interface' | 'Type' | 'Constant'
  readonly name: string
  /** False for a type that is not exported, but that an exported declaration refers to. */
  readonly isExported: boolean
  /** For a class or an interface, the text before its body. */
  readonly signatures: readonly Signature[]
  readonly members: readonly Member[]
  /** The members that other types declare. */
  readonly inherited: readonly { readonly name: string; readonly from: string }[]
}

export const libraries = ['client', 'guard', 'otel', 'testing'] as const
type Library = (typeof libraries)[number]

const root = fileURLToPath(packageFile('.'))
const indexOf = (library: Library): string => join(root, `build/src/${library}/index.d.ts`)
const memberKinds = [
  ...[SyntaxKind.PropertySignature, SyntaxKind.PropertyDeclaration, SyntaxKind.GetAccessor],
  ...[SyntaxKind.MethodSignature, SyntaxKind.MethodDeclaration, SyntaxKind.Constructor],
]

export class Declarations implements Disposable {
  readonly #api = new API({ cwd: root })
  readonly #directory = mkdtempSync(join(tmpdir(), 'holdfast-reference-'))
  readonly #project: Project
  readonly #checker: Checker
  readonly #byLibrary = new Map<Library, readonly Declaration[]>()
  readonly #symbols = new Map<string, TypeScriptSymbol>()

  constructor() {
    const config = join(this.#directory, 'tsconfig.json')
    const compilerOptions = { typeRoots: [join(root, 'node_modules/@types')], noEmit: true }
    const files = libraries.map(indexOf)
    writeFileSync(config, JSON.stringify({ extends: join(root, 'tsconfig.json'), compilerOptions, files, include: [] }))
    const project = this.#api.createSnapshot({ openProjects: [config] }).getConfiguredProject(config)
    if (project === undefined) throw new Error('the compiler did not load the declarations')
    this.#project = project
    this.#checker = project.checker
    for (const library of libraries) this.#byLibrary.set(library, this.#read(library))
  }

  of(library: Library): readonly Declaration[] {
    return this.#byLibrary.get(library) ?? []
  }

  /** The members of a union of string literals, each of which has a doc comment. */
  commentedLiterals(type: string): readonly { readonly value: string; readonly comment: string }[] {
    const symbol = this.#symbols.get(type)
    const text = symbol === undefined ? '' : (this.#nodesOf(symbol)[0]?.getText() ?? '')
    const literals = [...text.matchAll(/(\/\*\*.*?\*\/)[\s|]*'(\w+)'/gs)]
    if (literals.length === 0) throw new Error(`${type} is not a union of literals with comments`)
    return literals.map(([, comment = '', value = '']) => ({ value, comment: uncomment(comment) }))
  }

  [Symbol.dispose](): void {
    this.#api.close()
    rmSync(this.#directory, { recursive: true, force: true })
  }

  /** Returns the exports, followed by the types that they refer to and that no earlier library has declared. */
  #read(library: Library): readonly Declaration[] {
    const file = this.#project.program.getSourceFile(indexOf(library))
    const module = file && this.#checker.getSymbolAtLocation(file)
    if (module === undefined) throw new Error(`${indexOf(library)} is not a module`)
    const exported = this.#checker.getExportsOfModule(module).map((symbol) => this.#resolve(symbol))
    const found = new Set(exported)
    const declarations: Declaration[] = []
    for (const symbol of found) {
      if (this.#symbols.get(symbol.name) === symbol) continue
      if (this.#symbols.has(symbol.name)) throw new Error(`two public declarations are named ${symbol.name}`)
      this.#symbols.set(symbol.name, symbol)
      declarations.push(this.#describe(symbol, exported.includes(symbol)))
      if (this.#literalsOf(symbol) === null)
        for (const node of this.#nodesOf(symbol)) for (const type of this.#typesIn(node)) found.add(type)
    }
    return declarations
  }

  #describe(symbol: TypeScriptSymbol, isExported: boolean): Declaration {
    const { name } = symbol
    const kind = kindOf(symbol)
    const nodes = this.#nodesOf(symbol)
    const hasBody = kind === 'Class' || kind === 'Interface'
    const literals = this.#literalsOf(symbol)
    const signatures = nodes.map((node) => {
      const statement = node.kind === SyntaxKind.VariableDeclaration ? node.parent.parent : node
      const { text, comment } = signatureOf(statement)
      if (literals !== null) return { text: `type ${name} = ${literals.join(' | ')}`, comment }
      return { text: hasBody ? text.replace(/ \{(\n.*)?\}?$/s, '') : text, comment }
    })
    const members = hasBody ? nodes.flatMap(membersOf) : []
    const inherited = (kind === 'Function' || kind === 'Constant' ? [] : this.#propertiesOf(symbol)).filter(
      ({ from }) => from !== name,
    )
    return { kind, name, isExported, signatures, members, inherited }
  }

  /** The properties of an object type that are declared in a named type of this package, for a union in only one. */
  #propertiesOf(symbol: TypeScriptSymbol): Declaration['inherited'] {
    const type = this.#checker.getDeclaredTypeOfSymbol(symbol)
    const properties = this.#checker.getPropertiesOfType(type).flatMap((property) => {
      const [node, ...others] = this.#nodesOf(property)
      if (type.isUnionType() && others.some((other) => other !== node)) return []
      const from = node === undefined ? undefined : nameOf(node.parent)
      return node === undefined || from === undefined ? [] : { name: nameOf(node) ?? property.name, from, node }
    })
    // The compiler's own order differs between its releases.
    return properties.toSorted((a, b) => compareLocations(a.node, b.node)).map(({ name, from }) => ({ name, from }))
  }

  /** The values of an alias for string literals. Its own text may be derived from a table that is not public. */
  #literalsOf(symbol: TypeScriptSymbol): readonly string[] | null {
    if (kindOf(symbol) !== 'Type') return null
    const type = this.#checker.getDeclaredTypeOfSymbol(symbol)
    const parts = type.isUnionType() ? type.getTypes() : [type]
    const values = parts.flatMap((part) => (part.isStringLiteralType() ? `'${part.value}'` : []))
    return values.length === parts.length ? values.toSorted() : null
  }

  /** The types of this package that a declaration refers to. */
  #typesIn(node: Node): readonly TypeScriptSymbol[] {
    const children = childrenOf(node)
    const isReference = [SyntaxKind.TypeReference, SyntaxKind.ExpressionWithTypeArguments].includes(node.kind)
    const symbol = isReference && children[0] !== undefined ? this.#checker.getSymbolAtLocation(children[0]) : undefined
    const own = (symbol === undefined ? [] : [this.#resolve(symbol)]).filter(
      (type) => (type.flags & SymbolFlags.TypeParameter) === 0 && this.#nodesOf(type).length > 0,
    )
    return [...own, ...children.flatMap((child) => this.#typesIn(child))]
  }

  #resolve(symbol: TypeScriptSymbol): TypeScriptSymbol {
    return (symbol.flags & SymbolFlags.Alias) === 0 ? symbol : this.#checker.getAliasedSymbol(symbol)
  }

  /** The declarations of a symbol in this package. */
  #nodesOf({ declarations }: TypeScriptSymbol): readonly Node[] {
    const own = join(root, 'build/src').toLowerCase()
    return declarations
      .filter(({ path }) => path.toLowerCase().startsWith(own))
      .flatMap((handle) => handle.resolve(this.#project) ?? [])
  }
}

function compareLocations(a: Node, b: Node): number {
  return a.getSourceFile().fileName.localeCompare(b.getSourceFile().fileName, 'en') || a.pos - b.pos
}

function kindOf({ flags }: TypeScriptSymbol): Declaration['kind'] {
  if (flags & SymbolFlags.Class) return 'Class'
  if (flags & SymbolFlags.Function) return 'Function'
  if (flags & SymbolFlags.Interface) return 'Interface'
  return flags & SymbolFlags.TypeAlias ? 'Type' : 'Constant'
}

function membersOf(parent: Node): readonly Member[] {
  const nodes = childrenOf(parent).filter(
    (node) => memberKinds.includes(node.kind) && !/^(private |#)/.test(node.getText()),
  )
  const memberName = (node: Node): string => nameOf(node) ?? 'constructor'
  return [...new Set(nodes.map(memberName))].map((name) => {
    const overloads = nodes.filter((node) => memberName(node) === name)
    return {
      name,
      isMethod: overloads.some((node) => memberKinds.indexOf(node.kind) > 2),
      signatures: overloads.map(signatureOf),
    }
  })
}

function signatureOf(node: Node): Signature {
  const text = node
    .getText()
    .replace(/^(export )?(declare )?/, '')
    .replace(/;$/, '')
  const trivia = node.getFullText().slice(0, node.getLeadingTriviaWidth())
  return { text, comment: uncomment(trivia.match(/\/\*\*.*?\*\//gs)?.at(-1) ?? '') }
}

function uncomment(comment: string): string {
  return comment
    .replaceAll(/^\/\*\*|\*\/$/g, '')
    .replaceAll(/^ *\* ?/gm, '')
    .trim()
}

function nameOf(node: Node): string | undefined {
  return (node as { readonly name?: Node }).name?.getText()
}

function childrenOf(node: Node): readonly Node[] {
  const children: Node[] = []
  node.forEachChild((child) => void children.push(child))
  return children
}
