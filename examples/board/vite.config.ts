import react from '@vitejs/plugin-react'
import { defineConfig, type UserConfig } from 'vite'
import { VitePWA } from 'vite-plugin-pwa'
import project from './debros.json' with { type: 'json' }

const { host, hostname, port } = new URL(process.env.APP_URL || 'http://localhost')

const gateway = { target: `http://127.0.0.1:${project.devPort + 10}`, ws: true }

const server: UserConfig = {
  publicDir: false,
  ssr: { noExternal: true },
  build: {
    outDir: 'dist/server',
    rolldownOptions: { input: 'server/index.ts', output: { codeSplitting: false } },
  },
}

const browser: UserConfig = {
  plugins: [
    react(),
    // The service worker caches the built app, so that it opens offline.
    VitePWA({
      registerType: 'autoUpdate',
      manifest: { name: 'Board', theme_color: '#17162b', icons: [{ src: 'icon.svg', sizes: 'any' }] },
      workbox: {
        navigateFallbackAllowlist: [/^\/(\?|$)/],
        maximumFileSizeToCacheInBytes: 5_000_000,
        globIgnores: ['**/{web-peer,peer-dialer}-*.js'], // libp2p, which a client with `url` never loads
      },
    }),
  ],
  build: { outDir: 'dist/public', chunkSizeWarningLimit: 3_000 }, // one chunk contains SQLite
  server: {
    port: Number(port) || project.devPort,
    strictPort: true,
    allowedHosts: [hostname],
    proxy: { '/v1': gateway, '/api': { ...gateway, headers: { host } } }, // the Host selects the app
    // The database and its secrets are in data/.
    fs: { allow: ['index.html', 'debros.json', 'src', 'node_modules'] },
    watch: { ignored: [`${import.meta.dirname}/data/**`] },
  },
}

export default defineConfig(({ isSsrBuild }) => (isSsrBuild ? server : browser))
