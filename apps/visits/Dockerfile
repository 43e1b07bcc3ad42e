FROM golang:1 AS build
WORKDIR /src
COPY --link go.mod go.sum ./
RUN go mod download
COPY --link . .
RUN CGO_ENABLED=0 go build -o /visits .

FROM scratch
COPY --link --from=build /visits /visits
USER 65532
ENTRYPOINT ["/visits"]
