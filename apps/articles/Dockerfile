# Rails, its PostgreSQL driver and its server are packages of Debian.
FROM debian:trixie-slim
RUN apt-get update \
 && apt-get install -y --no-install-recommends rails ruby-pg puma \
 && rm -rf /var/lib/apt/lists/*
WORKDIR /app
COPY Gemfile .
RUN bundle install --local
COPY . .
ENV RAILS_ENV=production RAILS_LOG_TO_STDOUT=1
USER 1000
CMD ["puma", "--port", "3000"]
