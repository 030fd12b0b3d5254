# One agent of Murmuration. In a checkout:
#   docker build --file deploy/Dockerfile --tag murmur .
#   docker run --rm murmur agent --help
FROM node:26-bookworm-slim AS build
WORKDIR /checkout
COPY . .
RUN deploy/pack.sh /murmur

# The final image has Node but not npm.
FROM debian:bookworm-slim
# PID 1 ignores signals until it installs handlers, which takes Node about 0.3 s. tini handles and
# forwards them from the start. Node needs libatomic.
RUN apt-get update && apt-get install --yes --no-install-recommends libatomic1 tini \
  && rm -rf /var/lib/apt/lists/* /var/cache/apt/* /var/log/apt /var/log/*.log /var/cache/ldconfig
COPY --from=build /usr/local/bin/node /usr/local/bin/
COPY --from=build /murmur /opt/murmur
# USER is numeric so that Kubernetes can verify that it is not root. The build date is omitted here,
# like the logs above, so that the layers are reproducible.
RUN SOURCE_DATE_EPOCH=0 useradd --no-log-init --uid 7946 --home-dir /var/lib/murmur murmur \
  && ln -s /opt/murmur/dist/murmur.js /usr/local/bin/murmur \
  && install --directory --owner murmur --group murmur --mode 700 /var/lib/murmur
USER 7946
WORKDIR /var/lib/murmur
EXPOSE 7946/tcp 7946/udp
# The agent writes its readiness to this file, so the check does not depend on the API's address. If
# the agent hangs, the file becomes stale and the check fails.
ENV MURMUR_HEALTH_FILE=/dev/shm/murmur-health
HEALTHCHECK --interval=5s --start-period=30s \
  CMD cat "$MURMUR_HEALTH_FILE" && find "$MURMUR_HEALTH_FILE" -mmin -0.5 | xargs grep -qx ready
ENTRYPOINT ["tini", "--", "murmur"]
CMD ["agent"]
