/** Typed access to WebAssembly: an instance's memory, and JavaScript functions that it can call. */

/** The part of the global `WebAssembly` that is used here. TypeScript only declares it for browsers. */
interface WebAssemblyNamespace {
  readonly Module: new (bytes: Uint8Array) => WasmModule
  readonly Instance: new (module: WasmModule, imports: WasmImports) => WasmInstance
  readonly Memory: new (limits: { initial: number; maximum?: number }) => WasmMemory
  readonly Table: new (limits: { element: 'anyfunc'; initial: number }) => WasmTable
}

export type WasmModule = object
type WasmImports = object

interface WasmInstance {
  readonly exports: Readonly<Record<string, unknown>>
}

/** `buffer` is replaced whenever the memory grows. */
export interface WasmMemory {
  readonly buffer: ArrayBuffer
  /** Grows by this many pages of 64 KiB. Throws if that exceeds its maximum, or if the system refuses. */
  grow(pages: number): number
}

/** A WebAssembly function table. A C function pointer is an index into this table. */
export interface WasmTable {
  readonly length: number
  /** Grows by this many entries. Returns the previous length. */
  grow(places: number): number
  /** Accepts a function that WebAssembly created or exports. */
  set(place: number, value: unknown): void
}

export const Wasm = (globalThis as unknown as { WebAssembly: WebAssemblyNamespace }).WebAssembly

/**
 * A function's signature as one letter per type, starting with the return type: `i` is i32, `j` is i64, and `v` is
 * void.
 */
export type Signature = string
export type WasmCallback = (...values: never[]) => number | undefined

const TYPES: Readonly<Record<string, number>> = { i: 0x7f, j: 0x7e }
const FUNCTION = 0x60

/** Wrapper modules, cached by signature. */
const modules = new Map<Signature, WasmModule>()

/** Adds a function to the table, where it stays while the instance exists, and returns its index. */
export function addCallback(table: WasmTable, callback: WasmCallback, signature: Signature): number {
  const place = table.grow(1)
  try {
    table.set(place, callback) // a WebAssembly function needs no wrapper
  } catch (error) {
    if (!(error instanceof TypeError)) throw error
    table.set(place, wrapped(callback, signature))
  }
  return place
}

function wrapped(callback: WasmCallback, signature: Signature): unknown {
  let module = modules.get(signature)
  if (module === undefined) {
    module = new Wasm.Module(moduleFor(signature))
    modules.set(signature, module)
  }
  return new Wasm.Instance(module, { e: { f: callback } }).exports.f
}

/** Builds a module that re-exports its one import, which turns a JavaScript function into a WebAssembly function. */
function moduleFor(signature: Signature): Uint8Array {
  const [result = 'v', ...parameters] = signature
  const type = [
    ...[FUNCTION, parameters.length, ...parameters.map(typeOf)],
    ...(result === 'v' ? [0] : [1, typeOf(result)]),
  ]
  const name = [1, 'f'.charCodeAt(0)]
  return Uint8Array.from([
    ...[0x00, 0x61, 0x73, 0x6d, 0x01, 0x00, 0x00, 0x00], // magic, version
    ...section(1, type), // types
    ...section(2, [1, 'e'.charCodeAt(0), ...name, 0, 0]), // imports: function 0 of type 0
    ...section(7, [...name, 0, 0]), // exports: function 0
  ])
}

/** Encodes a WebAssembly module section with a single item, which must be under 128 bytes. */
function section(id: number, item: readonly number[]): number[] {
  return [id, item.length + 1, 1, ...item]
}

function typeOf(letter: string): number {
  const type = TYPES[letter]
  if (type === undefined) throw new TypeError(`there is no type ${letter}`)
  return type
}

const PAGE_BYTES = 64 * 1024
/** The memory limit that SQLite is compiled with. */
const INSTANCE_BYTES_MAX = 2 * 1024 * 1024 * 1024

/** For strings up to this length, a JavaScript loop is faster than a native call. */
const SHORT_TEXT = 48
/** Recently read names, by address. Any entry may be outdated. */
const NAMES = new Array<string>(509).fill('')

/**
 * Reads and writes an instance's memory. Growing the memory detaches existing views, so they are recreated when their
 * length is 0. That check is faster than fetching the memory's `buffer` on each access.
 */
export class InstanceMemory {
  readonly #memory: WasmMemory
  #bytes: Buffer
  #view: DataView

  constructor(memory: WasmMemory) {
    this.#memory = memory
    this.#bytes = Buffer.from(memory.buffer)
    this.#view = new DataView(memory.buffer)
  }

  /**
   * The instance's memory as a Buffer. Do not hold it across a call into the instance, which may grow the memory and
   * detach it.
   */
  get bytes(): Buffer {
    if (this.#bytes.length === 0) this.#renew()
    return this.#bytes
  }

  /**
   * The instance's memory as a DataView. Like {@link bytes}, it must not be held across a call into the instance.
   * WebAssembly is little-endian.
   */
  get view(): DataView {
    if (this.#bytes.length === 0) this.#renew()
    return this.#view
  }

  /** The underlying memory, for sharing with another module. */
  get wasm(): WasmMemory {
    return this.#memory
  }

  get size(): number {
    return this.#memory.buffer.byteLength
  }

  /**
   * Tries to grow the memory to its maximum, to diagnose an out-of-memory error. True means that the instance had hit
   * its own limit. False means that the system denied an allocation that may succeed on another machine.
   */
  canGrowToMaximum(): boolean {
    try {
      this.#memory.grow((INSTANCE_BYTES_MAX - this.size) / PAGE_BYTES)
      return true
    } catch {
      return false
    }
  }

  /** A NUL-terminated string. */
  string(pointer: number, bytesMax = Infinity): string {
    const bytes = this.bytes
    return bytes.toString('utf8', pointer, Math.min(bytes.indexOf(0, pointer), pointer + bytesMax))
  }

  /** Like {@link string}, for one that is read again and again. Comparing a few bytes is cheaper than decoding them. */
  name(pointer: number): string {
    const slot = pointer % NAMES.length
    const known = NAMES[slot] as string // in bounds
    if (isAsciiAt(this.bytes, pointer, known)) return known
    const name = this.string(pointer)
    if (name.length <= SHORT_TEXT) NAMES[slot] = name
    return name
  }

  /** Writes a text and a NUL. There must be enough room. Returns the number of bytes before the NUL. */
  writeString(pointer: number, text: string): number {
    const bytes = this.bytes
    const isShort = text.length <= SHORT_TEXT && writeAscii(bytes, pointer, text)
    const length = isShort ? text.length : bytes.write(text, pointer, 'utf8')
    bytes[pointer + length] = 0
    return length
  }

  getUint32(pointer: number): number {
    return this.view.getUint32(pointer, true)
  }

  setUint32(pointer: number, value: number): void {
    this.view.setUint32(pointer, value, true)
  }

  getInt64(pointer: number): bigint {
    return this.view.getBigInt64(pointer, true)
  }

  /** Reads a 64-bit integer: a number if it is a safe integer, otherwise a bigint. */
  getInteger(pointer: number): number | bigint {
    const { view } = this
    const number = view.getInt32(pointer + 4, true) * 2 ** 32 + view.getUint32(pointer, true)
    return Number.isSafeInteger(number) ? number : view.getBigInt64(pointer, true)
  }

  setInt64(pointer: number, value: bigint): void {
    this.view.setBigInt64(pointer, value, true)
  }

  #renew(): void {
    this.#bytes = Buffer.from(this.#memory.buffer)
    this.#view = new DataView(this.#memory.buffer)
  }
}

/** Writes `text` at `pointer`, one byte per character. Returns false if the text is not ASCII. */
function writeAscii(bytes: Uint8Array, pointer: number, text: string): boolean {
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    if (code > 0x7f) return false
    bytes[pointer + i] = code
  }
  return true
}

function isAsciiAt(bytes: Uint8Array, pointer: number, text: string): boolean {
  for (let at = 0; at < text.length; at++) {
    const code = text.charCodeAt(at)
    if (code > 0x7f || bytes[pointer + at] !== code) return false
  }
  return bytes[pointer + text.length] === 0
}
