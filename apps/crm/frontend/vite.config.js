import react from "@vitejs/plugin-react";
import { defineConfig } from "vite";

// On the platform, the entry sends /api to the api. Here Vite does.
const proxy = { "/api": process.env.API_URL ?? "http://127.0.0.1:8000" };

export default defineConfig({
  plugins: [react()],
  server: { proxy },
  preview: { proxy },
  build: {
    // React and Mantine are in one file; browsers keep it.
    chunkSizeWarningLimit: 1000,
    // These know `light-dark()`. Its translation for older browsers does not see Mantine's colour scheme.
    cssTarget: ["chrome123", "firefox120", "safari17.5"],
  },
});
