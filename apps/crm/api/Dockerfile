FROM python:3.15-slim
WORKDIR /app
COPY requirements.txt .
RUN pip install --no-cache-dir -r requirements.txt
COPY . .
# Otherwise, every start compiles the code again: its user cannot write here. A private checkout has files that it could not read.
RUN python -m compileall -q . && chmod -R a+rX .
USER 1000
EXPOSE 8000
CMD ["python", "-m", "crm"]
