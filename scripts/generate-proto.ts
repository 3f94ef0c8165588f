/**
 * Compiles every `proto/*.proto` to `src/wire/generated/*.ts` with protons. Installing, building and testing do this
 * when a .proto file has changed, so the codecs are not in git.
 *
 * A .proto file stands alone: protons knows neither `package` nor `import` across files.
 */
import { createHash } from 'node:crypto'
import { mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const sourceDir = fileURLToPath(new URL('../proto', import.meta.url))
const dist = fileURLToPath(new URL('../dist', import.meta.url))
const RUNTIME = 'runtime.ts'
const outputDir = fileURLToPath(new URL('../src/wire/generated', import.meta.url))

/**
 * protons writes unused parameters and assigns `undefined` to optional fields, which our compiler
 * settings refuse. Only the bodies go unchecked: the exported types are checked wherever they are used.
 */
const header = (source: string): string =>
  `// @ts-nocheck\n// Generated from proto/${source} by scripts/generate-proto.ts; do not edit.\n`

/** Accept bytes in any kind of buffer, so that callers need no cast. */
const anyBuffer = (code: string): string => code.replaceAll('Uint8Array<ArrayBuffer>', 'Uint8Array')

/** Take lists that nobody may change, so that callers need no copy. */
const anyList = (code: string): string => code.replaceAll(/^( {2}\w+\??: )(\w+\[\])$/gm, '$1readonly $2')

/**
 * For a field of a oneof, protons removes all others, whether they exist or not. That takes longer than reading or
 * writing a small message.
 */
function withCheapChoices(code: string): string {
  return code.replaceAll(/^( +)(delete (obj\.\w+))$/gm, '$1if ($3 !== undefined) $2')
}

/** The start of an encoder with a oneof, which clears all fields of it but one, and the rest of that encoder. */
const CLEARING =
  /^ {8}obj = \{ \.\.\.obj \}\n((?:\n {8}if \(obj\.\w+ != null\) \{\n(?: {10}obj\.\w+ = undefined\n)+ {8}\}\n)+)([\s\S]*?\n {6}\}, )/gm

/** To write a oneof, protons copies the message and clears the other fields. This picks the same field without a copy. */
function withoutCopies(code: string): string {
  return code.replaceAll(CLEARING, (_, clearing: string, rest: string) => {
    const names = [...clearing.matchAll(/if \(obj\.(\w+) /g)].map(([, name = '']) => name)
    if (clearing.match(/= undefined/g)?.length !== names.length * (names.length - 1)) {
      throw new Error('a message may have only one oneof')
    }
    const choice = names.map((name, i) => `obj.${name} != null ? ${i} : `).join('')
    const writes = rest.replaceAll(
      /^( {8}if \()obj\.(\w+) != null\)/gm,
      (whole, start: string, name: string) =>
        names.includes(name) ? `${start}chosen === ${names.indexOf(name)})` : whole,
    )
    return `        const chosen = ${choice}-1\n${writes}`
  })
}

/** Nobody reads a message field by field. The code for that is a third of all. */
function withoutStreams(code: string): string {
  return code
    .replaceAll(/, function \* \(reader, length, prefix, opts = \{\}\) \{\n[\s\S]*?\n {6}\}\)\n/g, ')\n')
    .replaceAll(/\n {2}export interface \w+FieldEvent \{\n[\s\S]*?\n {2}\}\n/g, '')
    .replaceAll(/\n {2}export function stream \([\s\S]*?\n {2}\}\n/g, '')
    .replace(', streamMessage }', ' }')
}

/** The methods of src/wire/message-writer.ts. */
const WRITTEN = new Set(
  'bool bytes double fixed32 fork ldelim sint64 sint64Number string uint32 uint64Number'.split(' '),
)

/** Our own reader and writer are faster. The runtime also writes some 64-bit integers wrongly. */
function withOwnRuntime(code: string): string {
  for (const [, method = ''] of code.matchAll(/\bw\.(\w+)\(/g)) {
    if (WRITTEN.has(method)) continue
    throw new Error(`our writer has no ${method}; 64-bit integers take [jstype = JS_NUMBER] or are sint64`)
  }
  const replaced = code
    .replace(/import \{ decodeMessage, encodeMessage, (.*) from .*/, `import { $1 from './${RUNTIME}'`)
    .replace("import { alloc as uint8ArrayAlloc } from 'uint8arrays/alloc'\n", '')
    .replaceAll('uint8ArrayAlloc(0)', 'NO_BYTES')
    .replace('import type { Codec, DecodeOptions }', 'import type { Codec }')
  if (replaced === code) throw new Error('protons no longer imports encodeMessage')
  const imports = [
    "import { type DecodeOptions, decodeMessage } from '../decode-message.ts'",
    "import { encodeMessage, NO_BYTES } from '../message-writer.ts'",
  ]
  return `${imports.join('\n')}\n${replaced}`
}

/**
 * Bundlers cannot drop an unused namespace. And the SQL threads run from the sources with nothing but Node's type
 * stripping, which has no namespaces or enums.
 */
function withoutNamespaces(code: string): string {
  return code.replaceAll(
    /^export namespace (\w+) \{\n([\s\S]*?)\n\}$/gm,
    (whole, name: string, body: string) => {
      if (code.includes(`export enum ${name} `)) return whole
      const locals = body.replaceAll(/^ {2}export /gm, '  ')
      return `export const ${name} = /* @__PURE__ */ (() => {\n${locals}\n  return { codec, encode, decode }\n})()`
    },
  )
}

/**
 * The part of `protons-runtime` that the codecs use. Given the package, bundlers would keep its writer and twenty text
 * encodings, which are 8 KB in every page.
 */
async function runtimeCode(): Promise<string> {
  const { build } = await import('rolldown')
  const entry = "export { enumeration, MaxLengthError, message, reader } from 'protons-runtime'"
  const input = fileURLToPath(import.meta.url)
  const { output } = await build({
    input,
    plugins: [{ name: 'entry', load: (id) => (id === input ? entry : undefined) }],
    platform: 'browser',
    treeshake: { moduleSideEffects: false },
    write: false,
  })
  return `// @ts-nocheck\n// Extracted from protons-runtime by scripts/generate-proto.ts; see licenses.txt.\n${output[0].code}`
}

/** Writes the codecs unless they are up to date. */
export async function generateCodecs(): Promise<void> {
  const stamp = join(outputDir, 'SOURCES')
  const wanted = await hashSources()
  await mkdir(outputDir, { recursive: true })
  const found = await readdir(outputDir)
  const isComplete = (await protoFiles()).every((name) => found.includes(codecOf(name)))
  if (isComplete && found.includes('SOURCES') && (await readFile(stamp, 'utf8')) === wanted) return
  await mkdir(dist, { recursive: true })
  // Complete files replace the old ones, because other programs may be reading them. dist/ is on the same disk.
  const scratch = await mkdtemp(join(dist, 'unfinished-'))
  try {
    const names = await compile(scratch)
    for (const name of names) await rename(join(scratch, name), join(outputDir, name))
    for (const name of await readdir(outputDir)) {
      if (!names.includes(name)) await rm(join(outputDir, name), { force: true })
    }
  } finally {
    await rm(scratch, { recursive: true, force: true })
  }
  await writeFile(stamp, wanted)
}

/** The .proto files, and what turns them into codecs. */
async function hashSources(): Promise<string> {
  const hash = createHash('sha256')
  const sources = (await protoFiles()).map((name) => join(sourceDir, name))
  const packages = ['protons', 'protons-runtime'].map((name) =>
    fileURLToPath(new URL(`../node_modules/${name}/package.json`, import.meta.url)),
  )
  for (const path of [...sources, fileURLToPath(import.meta.url), ...packages]) {
    hash.update(`${basename(path)}\0`).update(await readFile(path))
  }
  return hash.digest('hex')
}

const codecOf = (source: string): string => `${basename(source, '.proto')}.ts`

async function protoFiles(): Promise<string[]> {
  return (await readdir(sourceDir)).filter((name) => name.endsWith('.proto')).sort()
}

/** Returns the names of the files it wrote. */
async function compile(directory: string): Promise<string[]> {
  const { generate } = await import('protons')
  await writeFile(join(directory, RUNTIME), await runtimeCode())
  const names = [RUNTIME]
  for (const source of await protoFiles()) {
    await generate(join(sourceDir, source), { output: directory, strict: true, path: [sourceDir] })
    const name = codecOf(source)
    const code = await readFile(join(directory, name), 'utf8')
    const ours = withOwnRuntime(withoutStreams(withoutCopies(withCheapChoices(anyList(anyBuffer(code))))))
    await writeFile(join(directory, name), header(source) + withoutNamespaces(ours))
    names.push(name)
  }
  return names
}

if (import.meta.main) await generateCodecs()
