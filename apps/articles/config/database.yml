production:
  adapter: postgresql
  url: <%= ENV["DATABASE_URL"] %>
  prepared_statements: false
