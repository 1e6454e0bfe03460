import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import * as ts from 'typescript/ast'
import { API } from 'typescript/sync'
import { afterAll, describe, expect, test } from 'vitest'

/** The rules for the names of methods, which CONTRIBUTING.md explains. */

const root = join(import.meta.dirname, '../../..')
const api = new API()
afterAll(() => api.close())
const parse = (text: string) => api.createSourceFile('file.ts', text).sourceFile

const nodesOf = (node: ts.Node): ts.Node[] => {
  const nodes: ts.Node[] = []
  const visit = (each: ts.Node) => {
    nodes.push(each)
    each.forEachChild(visit)
  }
  visit(node)
  return nodes
}

/** The methods and getters of a class, with the fields that hold a function. */
const methodsOf = (owner: ts.ClassLikeDeclaration) =>
  owner.members.flatMap(member => {
    const method = ts.isPropertyDeclaration(member) ? member.initializer : member
    const isMethod =
      method && (ts.isMethodDeclaration(method) || ts.isGetAccessorDeclaration(method) || ts.isArrowFunction(method))
    return isMethod ? { name: ts.getNameOfDeclaration(member)!.getText(), owner, method } : []
  })
type Method = ReturnType<typeof methodsOf>[number]

const methodsIn = (text: string) => nodesOf(parse(text)).filter(ts.isClassLikeDeclaration).flatMap(methodsOf)
const labelOf = ({ owner, name }: Method) => `${owner.name?.text}.${name}`
const methods = ['src', 'campaigns']
  .flatMap(folder => readdirSync(join(root, folder), { recursive: true }).map(name => `${folder}/${name}`))
  .filter(path => path.endsWith('.ts') && !path.includes('generated'))
  .flatMap(path => methodsIn(readFileSync(join(root, path), 'utf8')))

describe('a question changes nothing', () => {
  const QUESTION = /^#?(is|are|was|has|may|can)[A-Z]/
  const FIELD_UPDATE = /^this\..*\.(set|add|delete|clear|push|pop|shift|unshift|splice|fill)$/
  /** These only fill a cache, or drop entries that have expired. */
  const CACHES = [
    'Database.#inspected',
    'OwnAddresses.#list',
    'QuorumLoss.#counted',
    'SendManager.#isInMinority',
    'SilentHosts.#hostAt',
    'Suspicions.#expire',
  ]

  const isProperty = (node: ts.Node) => ts.isPropertyAccessExpression(node) || ts.isElementAccessExpression(node)

  /** Whether the node writes a property, or is a call that is made only for its effect. */
  function isEffect(node: ts.Node): boolean {
    const { FirstAssignment, LastAssignment, PlusPlusToken, MinusMinusToken } = ts.SyntaxKind
    if (ts.isBinaryExpression(node))
      return (
        node.operatorToken.kind >= FirstAssignment && node.operatorToken.kind <= LastAssignment && isProperty(node.left)
      )
    if (ts.isPrefixUnaryExpression(node) || ts.isPostfixUnaryExpression(node))
      return [PlusPlusToken, MinusMinusToken].includes(node.operator) && isProperty(node.operand)
    if (!ts.isCallExpression(node)) return false
    const callee = node.expression.getText()
    return (
      FIELD_UPDATE.test(callee) ||
      (ts.isExpressionStatement(node.parent) && /^this\./.test(callee) && !ownName(node.expression))
    )
  }

  const ownName = (node: ts.Node) =>
    ts.isPropertyAccessExpression(node) && node.expression.kind === ts.SyntaxKind.ThisKeyword
      ? node.name.text
      : undefined

  /** The methods with an effect that a call of this one may run: itself, and those of its class that it reaches. */
  function effectsOf(start: Method): string[] {
    const siblings = methodsOf(start.owner)
    const reached = new Set(siblings.filter(({ method }) => method === start.method))
    for (const { method } of reached)
      for (const name of nodesOf(method).map(ownName))
        for (const sibling of siblings) if (sibling.name === name) reached.add(sibling)
    return [...reached].filter(({ method }) => nodesOf(method).some(isEffect)).map(labelOf)
  }

  const effectsOfQuestions = (all: Method[]) =>
    [...new Set(all.filter(({ name }) => QUESTION.test(name)).flatMap(effectsOf))].sort()

  test('in the source', () => {
    expect(effectsOfQuestions(methods)).toEqual(CACHES)
  })

  test.each([
    ['isDue() { this.atMs += 1; return true }', ['A.isDue']],
    ['get hasNews() { return this.#count++ > 0 }', ['A.hasNews']],
    ['#isFresh() { this.#effects.send(); return false }', ['A.#isFresh']],
    ['isNew = id => this.#ids.add(id).size > 1', ['A.isNew']],
    ['mayOpen() { return this.#take() } #take() { return (this.#lanes[0] = 1) }', ['A.#take']],
    ['isFull() { let sum = 0; for (const n of this.#all()) sum += n; return sum > 9 } #all() { return [] }', []],
    ['pollSend() { this.atMs += 1; return true }', []],
  ])('%s', (members, effects) => {
    expect(effectsOfQuestions(methodsIn(`class A { ${members} }`))).toEqual(effects)
  })
})

describe('a method without a result is not named by a participle', () => {
  const PARTICIPLE = /^#?([a-z]*[a-df-z]ed|due|done|sent|lost|left|won|begun|broken|taken|written|has[A-Z]\w*)$/
  /** The names in base/ports.ts, operations of the pipe, and kinds of values in MessagePack. */
  const FIXED = [
    'NetworkDecorator.repaired',
    'ProgramParticipant.done',
    'UdpNetwork.repaired',
    'Writer.#tagged',
    'Writer.#unsigned',
    'Writer.packed',
    'Writer.reserved',
  ]

  const participles = (all: Method[]) =>
    all
      .filter(({ name, method }) => PARTICIPLE.test(name) && method.type?.getText() === 'void')
      .map(labelOf)
      .sort()

  test('in the source', () => {
    expect(participles(methods)).toEqual(FIXED)
  })

  test('in a sample', () => {
    const members = 'moved(): void {} due(): void {} onMoved(): void {} feed(): void {} awaited(): number[] {}'
    expect(participles(methodsIn(`class A { ${members} }`))).toEqual(['A.due', 'A.moved'])
  })
})
