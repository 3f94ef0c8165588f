/** All that debros knows about frameworks: where their default builds go, and which settings make a Node server. */
import type { ProjectFile } from '../deploy/project.ts'

export type Layout = Pick<
  ProjectFile,
  'server' | 'entry' | 'args' | 'port' | 'include' | 'routes' | 'files' | 'immutable' | 'cwd' | 'transpile'
>

export interface Framework {
  readonly name: string
  /** The packages by which a project is recognized before its first build. */
  readonly dependencies: readonly string[]
  /** A file that only its builds have. Many frameworks share the builds of another. */
  readonly output?: string
  readonly layout: Layout
  /** Overrides `layout` if the project has a `public` folder, for builds that leave it out. */
  readonly withPublic?: Layout
  /** Configuration files are programs, so they are only searched: `advice` is shown unless one of `files` matches. */
  readonly needs: readonly { readonly files: string; readonly pattern: RegExp; readonly advice: string }[]
  /** Always shown, because no file can tell whether it is done. */
  readonly advice?: readonly string[]
}

/** `next/image` reads its sources from inside the server's folder, where the build does not put them. */
const inStandalone = (from: string): { from: string; to: string } => ({
  from,
  to: `.next/standalone/${from}`,
})

const NITRO = { server: '.output', entry: 'server/index.mjs', files: '.output/public' }

export const FRAMEWORKS: readonly Framework[] = [
  {
    name: 'SvelteKit',
    dependencies: ['@sveltejs/kit'],
    output: 'build/client/_app/version.json',
    layout: { server: 'build', files: 'build/client', immutable: ['/_app/immutable/'] },
    needs: [
      {
        files: '{svelte,vite}.config.*',
        pattern: /@sveltejs\/adapter-node/,
        advice: 'Use the Node adapter: npx sv add sveltekit-adapter=adapter:node',
      },
    ],
  },
  {
    name: 'Next.js',
    dependencies: ['next'],
    output: '.next/standalone/server.js',
    layout: {
      server: '.next/standalone',
      entry: 'server.js',
      include: [inStandalone('.next/static')],
      files: { '/_next/static': '.next/static' },
      immutable: ['/_next/static/'],
    },
    withPublic: {
      include: ['.next/static', 'public'].map(inStandalone),
      files: { '/': 'public', '/_next/static': '.next/static' },
    },
    needs: [
      { files: 'next.config.*', pattern: /standalone/, advice: "Set output: 'standalone' in next.config" },
      {
        files: '.env{,.local,.production,.production.local}',
        pattern: /NEXT_SERVER_ACTIONS_ENCRYPTION_KEY/,
        advice:
          'So that server actions in open tabs survive a deployment, build with a fixed key:\n' +
          '  echo NEXT_SERVER_ACTIONS_ENCRYPTION_KEY=$(openssl rand -base64 32) >> .env.production.local',
      },
    ],
  },
  {
    name: 'Nuxt',
    dependencies: ['nuxt'],
    layout: { ...NITRO, immutable: ['/_nuxt/'] },
    needs: [],
  },
  {
    name: 'Nitro',
    dependencies: ['nitro', 'nitropack', 'vinxi', '@tanstack/nitro-v2-vite-plugin'],
    output: '.output/nitro.json',
    layout: NITRO,
    needs: [],
  },
  {
    name: 'TanStack Start',
    dependencies: ['@tanstack/react-start', '@tanstack/solid-start', '@tanstack/vue-start'],
    layout: {
      server: 'dist/server/server.js',
      include: ['dist/server'],
      routes: ['/'],
      files: 'dist/client',
    },
    needs: [],
  },
  {
    name: 'AdonisJS',
    dependencies: ['@adonisjs/core'],
    output: 'build/adonisrc.js',
    layout: { server: 'build', entry: 'bin/server.js', cwd: 'build' },
    needs: [],
  },
  {
    name: 'Waku',
    dependencies: ['waku'],
    layout: { server: 'dist/serve-node.js', include: ['dist'], routes: ['/'] },
    needs: [],
  },
  {
    name: 'Sails',
    dependencies: ['sails'],
    // It finds its hooks and adapters by reading `node_modules`.
    layout: { server: '.', entry: 'app.js', include: ['node_modules', '.sailsrc'], routes: ['/'] },
    needs: [],
  },
  {
    name: 'Astro',
    dependencies: ['astro'],
    layout: { server: 'dist', entry: 'server/entry.mjs', files: 'dist/client', immutable: ['/_astro/'] },
    needs: [
      {
        files: 'astro.config.*',
        pattern: /standalone/,
        advice: "Use the Node adapter with mode: 'standalone': npx astro add node",
      },
    ],
  },
  {
    name: 'React Router',
    dependencies: ['@react-router/dev'],
    layout: {
      server: 'node_modules/@react-router/serve/dist/cli.js',
      args: ['build/server/index.js'],
      include: ['build/server'],
      routes: ['/'],
      files: 'build/client',
      immutable: ['/assets/'],
    },
    needs: [
      {
        files: 'package.json',
        pattern: /@react-router\/serve/,
        advice: 'Install @react-router/serve, or set "server" in debros.json to your own server',
      },
    ],
  },
]

/** What a plain server, such as Express, loads by name at run time, so that tracing its imports may not find it. */
export const PLAIN_SERVER = {
  /** In the project's folder, and in the server's. */
  paths: [
    'views',
    'templates',
    'public',
    'static',
    'locales',
    'migrations',
    'knexfile.{js,cjs,mjs}',
    '*.html',
  ],
  /** A build's modules are often loaded by a pattern, such as TypeORM's entities. */
  builds: ['dist', 'build'],
  viewEngines: ['ejs', 'pug', 'jade', 'hbs', 'hjs', 'twig', 'vash'],
} as const
