FROM docker.io/denoland/deno:2.9.6 AS build
ENV DENO_DIR=/deno-dir
# SCRIPTS
COPY . /supabase/functions
ARG FUNCTIONS
RUN DENO_TLS_CA_STORE=system,mozilla deno run --allow-all --no-config /runtime/build.js /supabase
# Developers keep secrets in these files. Deno still needs to know from which registry a package came.
RUN find /supabase \( -name '.env*' -o -name '*.env' \) -prune -exec rm -r {} + \
 && find /supabase -name .npmrc -type f -exec sed -i '/^[^=]*registry *=/!d' {} + \
 && mkdir -p /deno-dir

FROM docker.io/denoland/deno:2.9.6
ENV DENO_DIR=/deno-dir DENO_NO_UPDATE_CHECK=1 NO_COLOR=1
COPY --from=build --chown=1993:1993 /deno-dir /deno-dir
COPY --from=build --chown=1993:1993 /supabase /supabase
COPY --from=build /runtime /runtime
USER 1993:1993
ENTRYPOINT ["deno", "run", "--allow-all", "--no-config", "/runtime/server.js"]
CMD []
